package setup_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

// spySQL counts the rows that the owner of table late reads while its transaction blocks the table's writers.
// A policy is evaluated once for each row that a statement reads.
const spySQL = `CREATE SEQUENCE reads_under_lock;
	CREATE FUNCTION spy() RETURNS boolean LANGUAGE sql AS $$
		SELECT CASE WHEN EXISTS (SELECT FROM pg_locks WHERE pid = pg_backend_pid() AND relation = 'late'::regclass
			AND mode IN ('ShareLock', 'ShareRowExclusiveLock', 'ExclusiveLock', 'AccessExclusiveLock'))
		THEN nextval('reads_under_lock') > 0 ELSE true END $$;
	CREATE POLICY spy ON late USING (spy());
	ALTER TABLE late ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY`

const (
	// paddedColumns and onePerPage make largeRows rows a large table.
	paddedColumns = `id uuid DEFAULT gen_random_uuid(), ` + columns + `, padding text DEFAULT repeat('x', 800)`
	onePerPage    = ` WITH (fillfactor = 10)`
	largeRows     = 1100
)

// newSpiedDeployment has a relay that is set up, and a second outbox, late, that is not.
func newSpiedDeployment(t *testing.T, ddl string) *deployment {
	t.Helper()
	d := newDeployment(t, newest(t), "", "mode=polling")
	d.setUp("", 0)
	d.exec("ALTER ROLE " + d.db.Name + " BYPASSRLS")
	d.asAdmin(ddl + "; " + spySQL)
	d.configure("table.include.list=public.outbox,public.late")
	return d
}

func (d *deployment) requireFewReadsUnderLock(limit int) {
	d.t.Helper()
	if got := pgtest.Lines(d.t, d.db, fmt.Sprintf(`SELECT last_value::text FROM reads_under_lock WHERE last_value > %d`, limit)); len(got) > 0 {
		d.t.Errorf("writers waited while %s rows were read", got[0])
	}
}

const toPSQLAsOwner = ` | psql "$OUTBOX_RELAY_SETUP_URL" -v ON_ERROR_STOP=1`

func TestALargeTableJoinsWithoutAScanUnderLock(t *testing.T) {
	t.Parallel()
	fill := fmt.Sprintf(`; INSERT INTO late (payload) SELECT generate_series(1, %d)`, largeRows)
	table := `CREATE TABLE late (` + paddedColumns + `, position bigserial)` + onePerPage + fill
	// The new parent's sequence starts again, and has repeated two positions of its partition.
	swapped := table + `; CREATE INDEX ON late (position); ALTER TABLE late RENAME TO retired; COMMIT;
		CREATE TABLE late (` + paddedColumns + `, position bigserial) PARTITION BY LIST (aggregateid); CREATE INDEX ON late (position);
		ALTER TABLE late ATTACH PARTITION retired DEFAULT;` +
		fmt.Sprintf(`INSERT INTO late (payload) VALUES (%d), (%d); ANALYZE late`, largeRows+1, largeRows+2)
	for name, tt := range map[string]struct {
		ddl, command string
		events       int
	}{
		"-setup":             {table, " -setup", largeRows},
		"-print-ddl=adopt":   {table + "; CREATE INDEX ON late (position)", " -print-ddl=adopt" + toPSQLAsOwner, largeRows},
		"repeated positions": {swapped, " -setup", largeRows + 2},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := newSpiedDeployment(t, tt.ddl)
			d.mustShell(d.command + tt.command)
			d.requireFewReadsUnderLock(20)
			d.insert("late", tt.events+1, tt.events+1)
			d.start(d.command)
			d.awaitEvents(1, tt.events+1)
		})
	}
}

// In one transaction, the lock for the new column is still held when the script reports the older rows.
func TestAScriptInOneTransactionDoesNotCountRowsUnderLock(t *testing.T) {
	t.Parallel()
	d := newSpiedDeployment(t, `CREATE TABLE late (`+paddedColumns+`) PARTITION BY LIST (aggregateid);
		CREATE TABLE late_rest PARTITION OF late DEFAULT`+onePerPage+fmt.Sprintf(`; INSERT INTO late (payload) SELECT generate_series(1, %d)`, largeRows))
	if out := d.mustShell(d.command + " -print-ddl" + toPSQLAsOwner + " -1 -f -"); !strings.Contains(out, `-resend '"position" <= 0'`) {
		t.Errorf("the script does not say how to send the older rows:\n%s", out)
	}
	d.requireFewReadsUnderLock(20)
}

// The parent's index can attach only an index like itself. PostgreSQL builds the others while writers wait.
func TestSetupBuildsNoPartitionsIndexUnderLock(t *testing.T) {
	t.Parallel()
	d := newDeployment(t, newest(t), `CREATE TABLE outbox (`+paddedColumns+`, position bigserial) PARTITION BY LIST (aggregateid);
		CREATE TABLE outbox_rest PARTITION OF outbox DEFAULT`+onePerPage+`; CREATE UNIQUE INDEX ON outbox_rest (position);`+
		fmt.Sprintf(`INSERT INTO outbox (payload) SELECT generate_series(1, %d)`, largeRows))
	d.setUp(leaveExistingRows, 0, "public.outbox_rest concurrently")
	if got := pgtest.Lines(t, d.db, `SELECT indexrelid::regclass::text FROM pg_index WHERE indrelid = 'outbox_rest'::regclass`); len(got) != 2 {
		t.Errorf("the partition has the indexes %q, want its own and the concurrent one", got)
	}
}
