package polling_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/replication/polling"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// The snapshot's condition waits for a lock, as a sort of a large table would keep the first row waiting.
func TestLeaseIsRenewedBeforeTheFirstRowOfASnapshot(t *testing.T) {
	t.Parallel()
	db := outboxDB(t)
	db.Exec(t, insertSQL("", 3)+`UPDATE outbox_relay SET done = 3`)
	holder := db.Connect(t)
	if _, err := holder.Exec(t.Context(), `SELECT pg_advisory_lock(1)`); err != nil {
		t.Fatal(err)
	}
	cfg := config(t, db.DSN, "a")
	cfg.Before, cfg.Selection.Where = true, `pg_advisory_xact_lock_shared(1) IS NOT NULL`
	r := run(t, cfg, newEvents(), newCollector())
	wait.Until(t, patience, "the lease is renewed during the wait", func(ctx context.Context) error {
		return holder.QueryRow(ctx, `SELECT FROM pg_stat_activity, outbox_relay
			WHERE datname = current_database() AND wait_event = 'advisory' AND lease_until > query_start + $1::interval`, 2*cfg.Lease).Scan()
	})
	if _, err := holder.Exec(t.Context(), `SELECT pg_advisory_unlock(1)`); err != nil {
		t.Fatal(err)
	}
	rows(r).want(t, numbered("", 3)...)
	r.end(t, true)
}

func TestLeaderNamesTheBackendThatLocksItsProgressRow(t *testing.T) {
	t.Parallel()
	db := outboxDB(t)
	log := make(logLines, 100)
	cfg := config(t, db.DSN, "a")
	cfg.Log = zerolog.New(log).Level(zerolog.WarnLevel)
	r := run(t, cfg, newEvents(), newCollector())
	holder := db.Connect(t)
	if _, err := holder.Exec(t.Context(), `SET application_name = holder; BEGIN; SELECT FROM outbox_relay FOR UPDATE`); err != nil {
		t.Fatal(err)
	}
	select {
	case line := <-log:
		if want := fmt.Sprintf(`"blocked_by":"backend %d `, holder.PgConn().PID()); !strings.Contains(line, want) {
			t.Errorf("the log has %s, want %s", line, want)
		}
	case <-r.done:
		t.Fatalf("the session ended first: %v", r.err)
	}
	if _, err := holder.Exec(t.Context(), `ROLLBACK`); err != nil {
		t.Fatal(err)
	}
	write(t, holder, "1")
	rows(r).want(t, "1")
	r.end(t, true)
}

// The trigger delays each response after PostgreSQL has computed the end of the lease. The server has the test's clock.
func TestSendingEndsBeforeTheStoredLease(t *testing.T) {
	t.Parallel()
	db := outboxDB(t)
	db.Exec(t, `CREATE FUNCTION slow() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM pg_sleep(0.4); RETURN NULL; END';
		CREATE TRIGGER slow AFTER UPDATE OF lease_until ON outbox_relay FOR EACH ROW EXECUTE FUNCTION slow()`)
	source, err := polling.Open(t.Context(), polling.Config{Config: config(t, db.DSN, "a")}, newEvents())
	if err != nil {
		t.Fatal(err)
	}
	defer source.Close() //nolint:errcheck // the test is over
	conn := db.Connect(t)
	compare := func(after string) (stored time.Time) {
		t.Helper()
		if err := conn.QueryRow(t.Context(), `SELECT lease_until FROM outbox_relay`).Scan(&stored); err != nil {
			t.Fatal(err)
		}
		if excess := source.LeadsUntil().Sub(stored); excess > 0 {
			t.Errorf("after %s, the relay may send for %s beyond its stored lease", after, excess)
		}
		return stored
	}
	acquired := compare("a slow acquisition")

	room := make(chan struct{})
	close(room)
	if err := source.Wait(t.Context(), room, newCollector()); err != nil {
		t.Fatal(err)
	}
	if !compare("a slow renewal").After(acquired) {
		t.Fatal("the lease was not renewed")
	}

	execute(t, conn, `UPDATE outbox_relay SET owner = 'b'`)
	if err := source.Wait(wait.Context(t, patience), nil, newCollector()); !errors.Is(err, progress.ErrLeaseLost) {
		t.Fatalf("got %v, want the loss of the lease", err)
	}
	compare("a failed renewal")
}

func TestNextLeaderReadsTheUnacknowledgedRows(t *testing.T) {
	t.Parallel()
	db := outboxDB(t)
	conn, h := db.Connect(t), newCollector()
	h.held = true
	write(t, conn, "unacknowledged")
	first := run(t, config(t, db.DSN, "a"), newEvents(), h)
	h.want(t, "unacknowledged")
	awaitRenewals(t, db, 1)
	first.end(t, true)
	write(t, conn, "next")
	rows(startRelay(t, db)).want(t, "unacknowledged", "next")
}
