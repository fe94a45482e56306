package polling_test

import (
	"errors"
	"testing"

	"github.com/outbox-relay/outbox-relay/replication/polling"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

func wantMode(t *testing.T, db *pgtest.DB, want polling.Mode) {
	t.Helper()
	if mode, err := polling.ModeOf(t.Context(), config(t, db.DSN, "a")); mode != want || err != nil {
		t.Fatalf("mode %q, %v; want %q", mode, err, want)
	}
}

func TestStandbyNoticesModeSwitch(t *testing.T) {
	t.Parallel()
	db := outboxDB(t)
	cfg := config(t, db.DSN, "a")
	cfg.Lease = patience
	leader := run(t, cfg, newEvents(), newCollector())
	report, opened := newEvents(), make(chan error, 1)
	ctx, standby := wait.Context(t, patience), config(t, db.DSN, "b")
	go func() {
		_, err := polling.Open(ctx, standby, report)
		opened <- err
	}()
	<-report.waits
	leader.source.HandOver()
	<-leader.done
	leader.end(t, true)
	if err := <-opened; !errors.Is(err, polling.ErrModeChanged) {
		t.Fatalf("the standby returned %v", err)
	}
}

func TestHandOverNeedsEveryAcknowledgement(t *testing.T) {
	t.Parallel()
	db := outboxDB(t)
	write(t, db.Connect(t), "1")
	h := newCollector()
	h.held = true
	r := run(t, config(t, db.DSN, "a"), newEvents(), h)
	r.source.HandOver()
	<-r.done
	r.end(t, true)
	wantMode(t, db, polling.Polls)
}

// The stream would drop the new row as already polled.
func TestHandOverFailsAfterLastMinuteReset(t *testing.T) {
	t.Parallel()
	db := outboxDB(t)
	write(t, db.Connect(t), "old")
	r := startRelay(t, db)
	r.source.HandOver()
	<-r.done
	db.Exec(t, `TRUNCATE outbox RESTART IDENTITY; INSERT INTO outbox VALUES ('new')`)
	if err := r.source.Finish(t.Context(), r.h); err == nil {
		t.Fatal("the mode was switched")
	}
	rows(startRelay(t, db)).want(t, "new")
}

// The numbering of the replacement says nothing about that of the table which was polled.
func TestHandOverFailsAfterLastMinuteReplacement(t *testing.T) {
	t.Parallel()
	db := outboxDB(t)
	write(t, db.Connect(t), "old")
	r := startRelay(t, db)
	r.source.HandOver()
	<-r.done
	db.Exec(t, `TRUNCATE outbox RESTART IDENTITY; INSERT INTO outbox VALUES ('new');
		DROP TABLE outbox;
		CREATE TABLE outbox (id text PRIMARY KEY, payload text, position int8 GENERATED ALWAYS AS IDENTITY UNIQUE);
		SELECT setval(pg_get_serial_sequence('outbox', 'position'), 1)`)
	if err := r.source.Finish(t.Context(), r.h); err == nil {
		t.Fatal("the mode was switched")
	}
	wantMode(t, db, polling.Polls)
}
