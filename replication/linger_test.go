package replication_test

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/replication"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// lingering is an observer with a linger.ms.
type lingering struct {
	*observer
	start    time.Time
	gathered atomic.Bool // a transaction's linger began before its commit, and its read was delayed
}

func (l *lingering) Linger() time.Duration      { return time.Minute }
func (l *lingering) LingerFrom(start time.Time) { l.start = start }

func (l *lingering) Begin(b replication.Begin) error {
	if !l.start.IsZero() && l.start.Before(b.CommitTime) && time.Since(l.start) >= 80*time.Millisecond {
		l.gathered.Store(true)
	}
	return l.observer.Begin(b)
}

// On a busy machine, a commit can miss the reader's pause, so the test writes until one falls into it.
func TestStreamCountsItsPauseAgainstLinger(t *testing.T) {
	t.Parallel()
	for _, network := range []string{"tcp", "unix"} {
		t.Run(network, func(t *testing.T) {
			t.Parallel()
			db := pgtest.NewDB(t)
			cfg := unprivileged(t, db)
			if network == "unix" {
				dsn := fmt.Sprintf("host=%s port=%d dbname=%s user=postgres", db.Server.SocketDir(), db.Server.Port(), db.Name)
				cfg.Connect = func() (*pgx.ConnConfig, error) { return pgx.ParseConfig(dsn) }
			}
			stream := open(t, cfg)
			h := &lingering{observer: observe(stream)}
			done, conn, id := runUntilCleanup(t, stream, h), db.Connect(t), 0
			wait.Until(t, testTimeout, "a transaction is gathered", func(ctx context.Context) error {
				for range 3 {
					id++
					if _, err := conn.Exec(ctx, `INSERT INTO outbox VALUES ($1)`, id); err != nil {
						t.Fatal(err)
					}
					h.wantRows(t, done, fmt.Sprint(id))
				}
				if !h.gathered.Load() {
					return errors.New("each linger began when its transaction was read")
				}
				return nil
			})
		})
	}
}
