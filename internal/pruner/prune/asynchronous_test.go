package prune_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// Such a row is visible before its WAL is flushed, and a slot carries only flushed WAL.
func TestAsynchronousCommitIsKeptUntilItIsConfirmed(t *testing.T) {
	t.Parallel()
	r := started(t, alone(t), tableDDL)
	r.exec(`ALTER SYSTEM SET wal_writer_delay = '10s'`)
	r.exec(`SELECT pg_reload_conf()`)
	const flushedSQL = `SELECT pg_current_wal_flush_lsn()::text`
	var id int64
	// The server may flush at any time. The row must stay then too, but the slot is behind by any measure.
	wait.Until(t, 2*time.Minute, "a pass has run while the commit was not flushed", func(context.Context) error {
		id++
		r.exec(`SET synchronous_commit = on`)
		r.insert(-id)
		flushed := one[string](r, flushedSQL)
		r.relay(r.slot, 0)

		r.exec(`SET synchronous_commit = off`)
		r.insert(id)
		err := r.pass(impatient)
		if !one[bool](r, `SELECT EXISTS (SELECT FROM outbox WHERE id = $1)`, id) {
			t.Fatalf("an undelivered row was deleted\n%s", r.log)
		}
		r.refused(err, errclass.Transient, "has not confirmed")
		if one[string](r, flushedSQL) != flushed {
			return errors.New("the server has flushed its WAL")
		}
		return nil
	})
}
