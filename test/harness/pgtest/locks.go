package pgtest

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// StartBlocked executes statements one by one in the background, and returns once the connection waits for a lock.
// The returned function waits until the last statement has ended, or one has failed.
func (db *DB) StartBlocked(t testing.TB, conn *pgx.Conn, statements ...string) (finish func() error) {
	t.Helper()
	observer, pid := db.Connect(t), conn.PgConn().PID()
	ctx, cancel := context.WithCancel(Bounded(t))
	ended := make(chan struct{})
	var failure error
	go func() {
		defer close(ended)
		for _, sql := range statements {
			if _, failure = conn.Exec(ctx, sql); failure != nil {
				return
			}
		}
	}()
	t.Cleanup(func() {
		cancel()
		<-ended
	})
	var blocked bool
	wait.Until(t, time.Minute, "the statement waits for a lock", func(ctx context.Context) error {
		select {
		case <-ended:
			return nil
		default:
		}
		err := observer.QueryRow(ctx, `SELECT cardinality(pg_blocking_pids($1)) > 0`, pid).Scan(&blocked)
		if err == nil && !blocked {
			return errors.New("it is running")
		}
		return err
	})
	if !blocked {
		t.Fatalf("the statement did not wait for a lock, and returned %v", failure)
	}
	return func() error {
		<-ended
		return failure
	}
}
