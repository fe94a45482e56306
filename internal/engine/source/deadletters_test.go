package source

import (
	"context"
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/replication/start"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

const (
	rejectDeadLettersSQL = `ALTER TABLE outbox_relay ADD CONSTRAINT no_dead_letters CHECK (NOT state ? 'dead')`
	acceptDeadLettersSQL = `ALTER TABLE outbox_relay DROP CONSTRAINT no_dead_letters`
)

func requestPolling(s *Settings) { s.Mode = progress.Polls }

// addDeadLetter reports a dead letter as the queue does.
func (r *streamRig) addDeadLetter(position int64) {
	r.t.Helper()
	var table uint32
	if err := r.db.Connect(r.t).QueryRow(r.t.Context(), `SELECT 'outbox'::regclass::oid`).Scan(&table); err != nil {
		r.t.Fatal(err)
	}
	r.manager.cfg.DeadLetters.Add(table, position)
}

// deadLetterFirstRow reads until the row at position 1 is in flight, and then acknowledges it as a dead letter.
func (r *streamRig) deadLetterFirstRow() Source {
	r.t.Helper()
	h := r.read(func(h *stuckHandler) {
		r.await(`SELECT FROM outbox_relay WHERE mode = 'polling' OR checkpoint_at IS NOT NULL`)
		r.insert(h, stuckRow)
		r.insert(h, "next") // the commit of the first row has arrived before it
	})
	r.addDeadLetter(1)
	h.delivery.acked.Store(h.delivery.Received())
	return h.source
}

// readToEnd runs the next source until it ends by itself.
func (r *streamRig) readToEnd(want Kind) Source {
	r.t.Helper()
	h, ctx := r.open(), wait.Context(r.t, sessionDeadline)
	if got := h.source.Info().Kind; got != want {
		r.t.Fatalf("the next source is of kind %v, want %v", got, want)
	}
	if err := h.source.Run(ctx, ctx, h.consumer()); err != nil {
		r.t.Fatal(err)
	}
	return h.source
}

// wantProgress requires the progress row to meet an SQL condition.
func (r *streamRig) wantProgress(condition string) {
	r.t.Helper()
	if len(pgtest.Lines(r.t, r.db, `SELECT name FROM outbox_relay WHERE `+condition)) != 1 {
		r.t.Fatalf("want %s, got %s", condition, pgtest.Lines(r.t, r.db, `SELECT to_json(p)::text FROM outbox_relay p`))
	}
}

// writeTwice lets a write of dead letters fail and then succeed, and checks the progress row after each attempt.
func (r *streamRig) writeTwice(write func(context.Context) error, afterFailure, afterSuccess string) {
	r.t.Helper()
	r.db.Exec(r.t, rejectDeadLettersSQL)
	r.t.Logf("the rejected write returns: %v", write(r.t.Context())) // a stream tolerates the failure
	r.wantProgress(afterFailure)
	r.db.Exec(r.t, acceptDeadLettersSQL)
	if err := write(r.t.Context()); err != nil {
		r.t.Fatal(err)
	}
	r.wantProgress(afterSuccess)
}

func checkpointWriter(src Source) func(context.Context) error {
	s := src.(*stream)
	return func(ctx context.Context) error { return s.progress.Flush(ctx, s.confirmed(), false) }
}

// The pruner deletes a row that the progress covers, unless it is listed as a dead letter.
func TestDeadLetterOfAFailedWriteIsListedByTheNext(t *testing.T) {
	t.Parallel()
	t.Run("checkpoint", func(t *testing.T) {
		t.Parallel()
		r := newStreamRig(t, true)
		r.writeTwice(checkpointWriter(r.deadLetterFirstRow()), `done = 0`, `done >= 1 AND state ->> 'dead' = '{[1,2)}'`)
	})
	t.Run("before the first checkpoint", func(t *testing.T) {
		t.Parallel()
		r := newStreamRig(t, true)
		r.db.Exec(t, `INSERT INTO outbox VALUES ('`+stuckRow+`')`)
		src := r.read(func(*stuckHandler) {}).source
		r.addDeadLetter(1)
		r.writeTwice(checkpointWriter(src), `done = 0`, `done = 0 AND state ->> 'dead' = '{[1,2)}'`)
	})
	t.Run("polling", func(t *testing.T) {
		t.Parallel()
		r := newStreamRig(t, true, requestPolling)
		r.db.Exec(t, `UPDATE outbox_relay SET mode = 'polling'`)
		r.writeTwice(r.deadLetterFirstRow().Finish, `done = 0`, `done >= 1 AND state ->> 'dead' = '{[1,2)}'`)
	})
	t.Run("switch to polling", func(t *testing.T) {
		t.Parallel()
		r := newStreamRig(t, true, requestPolling)
		s := r.readToEnd(KindStream).(*stream)
		r.addDeadLetter(0)
		r.writeTwice(s.progress.SwitchToPolling, `mode <> 'polling'`, `mode = 'polling' AND state ->> 'dead' = '{[0,1)}'`)
	})
}

// No relay reads the rows of a complete snapshot again. Those from before the setup have position 0.
func TestSnapshotIsCompleteOnlyWhenItsDeadLettersAreListed(t *testing.T) {
	t.Parallel()
	r := newStreamRig(t, true, func(s *Settings) { s.Replication.Snapshot, s.Replication.CreateSlot = start.Initial, true })
	r.db.Exec(t, `SELECT pg_drop_replication_slot(current_database())`)
	r.db.Exec(t, `INSERT INTO outbox OVERRIDING SYSTEM VALUE VALUES ('older', 0)`)
	r.db.Exec(t, rejectDeadLettersSQL)
	failed := r.readToEnd(KindSnapshot)
	r.addDeadLetter(0)
	if failed.Finish(t.Context()) == nil {
		t.Fatal("the snapshot succeeds although its dead letter is not listed")
	}
	failed.Close()

	r.db.Exec(t, acceptDeadLettersSQL)
	if err := r.readToEnd(KindSnapshot).Finish(t.Context()); err != nil {
		t.Fatal(err)
	}
	r.wantProgress(`state ->> 'dead' = '{[0,1)}'`)
}
