package polling_test

import (
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/replication/polling"
	"github.com/outbox-relay/outbox-relay/schema"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

// hookedCollector calls onRow before it acknowledges a row.
type hookedCollector struct {
	*collector
	onRow func()
}

func (c hookedCollector) Insert(rel *schema.Relation, values []schema.Datum) error {
	c.onRow()
	return c.collector.Insert(rel, values)
}

// rejectFirstProgressSQL fails one write, with an error after which the session still stores its final progress.
const rejectFirstProgressSQL = `CREATE SEQUENCE attempts;
	CREATE FUNCTION reject_first() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
		IF nextval('attempts') = 1 THEN
			RAISE insufficient_privilege USING MESSAGE = 'rejected once';
		END IF;
		RETURN NEW;
	END $$;
	CREATE TRIGGER reject_first BEFORE UPDATE ON outbox_relay FOR EACH ROW WHEN (NEW.done > OLD.done) EXECUTE FUNCTION reject_first()`

// A write leaves out what is already stored. Without the gap, the next leader would skip the open transaction's row.
// Without the dead letter, the pruner would delete that row.
func TestGapAndDeadLetterOfAFailedWriteAreStoredByTheNext(t *testing.T) {
	t.Parallel()
	for name, batch := range map[string]int{"write with the next read of a backlog": 1, "write on its own": 10} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			db := outboxDB(t)
			conn := db.Connect(t)
			execute(t, conn, rejectFirstProgressSQL)
			write(t, begin(t, db), "open")
			write(t, conn, "dead")
			var table uint32
			if err := conn.QueryRow(t.Context(), `SELECT 'outbox'::regclass::oid`).Scan(&table); err != nil {
				t.Fatal(err)
			}
			cfg, dead := config(t, db.DSN, "a"), progress.NewDeadLetters()
			cfg.Batch, cfg.Lease = batch, patience
			r := runWith(t, polling.Config{Config: cfg, DeadLetters: dead}, newEvents(), hookedCollector{newCollector(), func() { dead.Add(table, 2) }})
			if r.awaitFailure(t); !strings.Contains(r.err.Error(), "rejected once") {
				t.Fatalf("got %v, want the write's error", r.err)
			}
			got := pgtest.Lines(t, db, `SELECT concat('done ', done, ', gaps ', gap_lo, ', dead ', state ->> 'dead') FROM outbox_relay`)[0]
			if want := "done 2, gaps {1}, dead {[2,3)}"; got != want {
				t.Errorf("the progress row has %q, want %q", got, want)
			}
		})
	}
}
