package progress_test

import (
	"context"
	"errors"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/internal/progress/cursor"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

func (l *leader) redriveState(t *testing.T) *progress.RedriveState {
	t.Helper()
	states, err := l.store.RedriveStates(t.Context(), l.conn)
	if err != nil {
		t.Fatal(err)
	}
	return states[l.row.OID]
}

func TestRedriveClosesOnlyThePositionsThatItHasSeenDelivered(t *testing.T) {
	t.Parallel()
	l := newLeader(t)
	l.db.Exec(t, `INSERT INTO outbox_relay (name, outbox) VALUES ('relay', 'other');
		UPDATE outbox_relay SET done = 10, gap_lo = '{5}', gap_hi = '{5}', skipped = '{[7,9)}', state = '{"dead": "{[2,12)}"}'`)
	state := l.redriveState(t)

	// Meanwhile, 1 becomes a dead letter. So do 5, 7 and 11, whose rows the relay had not read yet.
	l.db.Exec(t, `UPDATE outbox_relay SET done = 11, gap_lo = '{}', gap_hi = '{}', skipped = '{[8,9)}', state = '{"dead": "{[1,12)}"}'`+mine)
	undelivered := func(context.Context) (cursor.Ranges, error) { return cursor.Ranges{{Lo: 3, Hi: 3}}, nil }
	if err := l.store.CloseDeadLetters(t.Context(), l.conn, state, nil, undelivered); err != nil {
		t.Fatal(err)
	}
	l.requireKey(t, "dead", `"{[1,2),[3,4),[5,6),[7,8),[11,12)}"`)
	if untouched := pgtest.Lines(t, l.db, `SELECT name FROM outbox_relay WHERE state ->> 'dead' = '{[2,12)}'`); len(untouched) != 2 {
		t.Error("the dead letters of another table or relay were closed")
	}
}

func TestRedriveClosesNothingUnlessItsCheckUnderTheLockSucceeds(t *testing.T) {
	t.Parallel()
	l := newLeader(t)
	errKafka := errors.New("the brokers are unreachable")
	err := l.store.CloseDeadLetters(t.Context(), l.conn, l.redriveState(t), nil, func(context.Context) (cursor.Ranges, error) {
		if unlocked := pgtest.Lines(t, l.db, `SELECT name FROM outbox_relay`+mine+` FOR NO KEY UPDATE SKIP LOCKED`); len(unlocked) > 0 {
			t.Error("another process can store a dead letter during the check")
		}
		return nil, errKafka
	})
	if !errors.Is(err, errKafka) {
		t.Errorf("got %v, want the check's error", err)
	}
	l.requireKey(t, "dead", `"{[3,4)}"`)
}

func TestDeadLettersOfFailedWritesAreStoredByTheNext(t *testing.T) {
	t.Parallel()
	l := newLeader(t)
	cfg := &progress.Config{Name: store.Relay, Progress: store.Table, Position: store.Position}
	cfg.Dial = func(ctx context.Context) (*pgx.Conn, error) { return pgx.Connect(ctx, l.db.DSN) }
	l.db.Exec(t, `ALTER TABLE outbox_relay ADD CONSTRAINT rejects CHECK (false) NOT VALID`)
	for _, position := range []int64{5, 7} {
		l.tracker.Add(l.row.OID, position)
		if progress.StoreDeadLetters(t.Context(), cfg, l.tracker) == nil {
			t.Fatal("the failure of the write was ignored")
		}
	}
	l.db.Exec(t, `ALTER TABLE outbox_relay DROP CONSTRAINT rejects`)
	l.tracker.Add(l.row.OID-1, 9) // another table, which is stored first
	if err := progress.StoreDeadLetters(t.Context(), cfg, l.tracker); err != nil {
		t.Fatal(err)
	}
	l.requireKey(t, "dead", `"{[3,4),[5,6),[7,8)}"`)
}
