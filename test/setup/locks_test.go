package setup_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/schema"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// pg_dump holds ACCESS SHARE on each table until it ends. A statement that waited for it would block every insert.
func TestPrintedSchemasDoNotWaitForADump(t *testing.T) {
	t.Parallel()
	for form, damage := range map[string]string{
		"partitioned": `DO $$ BEGIN EXECUTE 'DROP TABLE outbox_' || to_char(now() AT TIME ZONE 'UTC' + interval '2 days', 'YYYYMMDD'); END $$`,
		"sequence":    "",
	} {
		t.Run(form, func(t *testing.T) {
			t.Parallel()
			r := newRig(t, schema.DDLPartitioned+damage)
			if _, err := r.db.Connect(t).Exec(t.Context(), "BEGIN; LOCK outbox IN ACCESS SHARE MODE"); err != nil {
				t.Fatal(err)
			}
			if out := r.mustShell("outbox-relay -print-ddl=" + form + ` | psql "$ADMIN_URL"`); strings.Count(out, "lock timeout") != 1 {
				t.Errorf("want one lock timeout:\n%s", out)
			}
		})
	}
}

func TestSetupNamesTheBlockingBackend(t *testing.T) {
	t.Parallel()
	d := newDeployment(t, newest(t), debeziumOutbox, "slot.recover=true")
	dump := d.db.Connect(t)
	if _, err := dump.Exec(t.Context(), "SET application_name = pg_dump; BEGIN; LOCK outbox IN ACCESS SHARE MODE"); err != nil {
		t.Fatal(err)
	}
	want := fmt.Sprintf(`blocked by backend %d (application "pg_dump"`, dump.PgConn().PID())
	// The lookup must connect before the lock timeout, which a busy machine can prevent.
	wait.Until(t, proctest.Patience, "-setup names the backend", func(context.Context) error {
		if out := d.setUp("", 1, "holds a lock"); !strings.Contains(out, want) {
			return errors.New(out)
		}
		return nil
	})
}

func TestSetupIndexesLargePartitionsConcurrently(t *testing.T) {
	t.Parallel()
	d := newDeployment(t, newest(t), `CREATE TABLE outbox (id uuid, `+columns+`) PARTITION BY LIST (aggregatetype);
		CREATE TABLE outbox_orders PARTITION OF outbox FOR VALUES IN ('order') WITH (fillfactor = 10);
		CREATE TABLE outbox_rest PARTITION OF outbox DEFAULT;
		INSERT INTO outbox (payload) SELECT repeat('x', 800) FROM generate_series(1, 1100)`, "slot.recover=true", "snapshot.mode=no_data")
	d.setUp("", 0, "public.outbox_orders concurrently", "public.outbox_rest concurrently")
	d.await("each table has one valid index", `SELECT FROM pg_index WHERE indrelid IN (SELECT relid FROM pg_partition_tree('outbox'))
		HAVING count(*) = 3 AND bool_and(indisvalid)`)
}
