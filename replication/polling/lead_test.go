package polling_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/rs/zerolog"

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
