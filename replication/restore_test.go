package replication_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/jackc/pglogrepl"

	"github.com/outbox-relay/outbox-relay/replication"
	"github.com/outbox-relay/outbox-relay/replication/start"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// unconfirmed reads a stream, but leaves the slot where it was, as a crash of the server would.
type unconfirmed struct {
	*collector
	slot pglogrepl.LSN
}

func (u unconfirmed) Confirmed() pglogrepl.LSN { return u.slot }

// A server that was restored from a copy of its disk writes other events at the same positions.
func TestRememberedPositionCountsOnlyIfTheServerHasItsTransaction(t *testing.T) {
	t.Parallel()
	db := pgtest.NewDB(t)
	db.Exec(t, outboxTable)
	ctx, first := wait.Context(t, 2*time.Minute), open(t, config(t, db))
	db.Exec(t, `INSERT INTO outbox VALUES (1)`)
	stop, requestStop := context.WithCancel(ctx)
	defer requestStop()
	h := &collector{each: func() error {
		requestStop()
		return nil
	}}
	if err := errors.Join(first.Run(ctx, stop, unconfirmed{h, first.Position().Confirmed}, h), first.Close()); err != nil {
		t.Fatal(err)
	}
	for _, restored := range []bool{true, false} {
		memory := start.Memory{Position: first.Left(h.Confirmed())}
		if restored {
			memory.Position.Last.Time--
		}
		session, err := start.Open(ctx, config(t, db), &memory, quiet{})
		if err != nil {
			t.Fatal(err)
		}
		session.Close()
		if readsAgain := session.Stream.Position().Confirmed < h.Confirmed(); readsAgain != restored {
			t.Errorf("the server was restored: %t, but its transaction is read: %t", restored, readsAgain)
		}
	}
}

func (quiet) HistoryChanged(_, _ replication.Position) {}
