package checkpoint

import (
	"context"
	"testing"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/internal/progress/pinnedsql"
	"github.com/outbox-relay/outbox-relay/replication"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

const storedLimit pglogrepl.LSN = 100

// streamedDB is checkpointedDB with storedLimit, and a stream that holds the slot at that position.
func streamedDB(t *testing.T) (*pgtest.DB, *config, Stream) {
	t.Helper()
	db, c := checkpointedDB(t)
	c.Dial = func(ctx context.Context) (*pgx.Conn, error) { return pgx.Connect(ctx, db.DSN) }
	stream := Stream{Start: replication.Position{SystemID: "7", Timeline: 1, Confirmed: storedLimit}}
	db.Exec(t, `UPDATE outbox_relay SET owner = $1, slot_seen = $2::text::pg_lsn`,
		progress.StreamOwner("predecessor", stream.Start.History()), storedLimit.String())
	// A session holds its temporary slot, as a walsender does.
	const holdSQL = `SELECT pg_backend_pid() FROM pg_create_physical_replication_slot(current_database(), false, true)`
	if err := db.Connect(t).QueryRow(t.Context(), holdSQL).Scan(&stream.Slot.ActivePID); err != nil {
		t.Fatal(err)
	}
	return db, c, stream
}

// Without slot recovery, the limit is the only evidence that the slot has skipped events.
func TestUncheckedStreamDoesNotOverwriteALimitThatItsSlotHasPassed(t *testing.T) {
	t.Parallel()
	db, c, stream := streamedDB(t)
	openAt := func(confirmed pglogrepl.LSN) error {
		stream.Start.Confirmed, stream.Unchecked = confirmed, confirmed
		s, err := Open(t.Context(), c.Config, stream)
		s.Close()
		return err
	}
	if err := openAt(storedLimit); err != nil {
		t.Errorf("a stream at the limit cannot start: %v", err)
	}
	if err := openAt(storedLimit + 1); err == nil || errclass.Reason(err) != pinnedsql.ReasonChanged {
		t.Errorf("got %v for a stream beyond the limit, want the session to end", err)
	}
	if got := loadCheckpoints(t, c, db.Connect(t))[0].SlotSeen; got != storedLimit {
		t.Errorf("the limit is %s, want %s", got, storedLimit)
	}
}

// The lock can end after the start has failed to read the halt, but before the stream claims the rows.
func TestUncheckedStreamDoesNotOverwriteAHalt(t *testing.T) {
	t.Parallel()
	db, c, stream := streamedDB(t)
	const reason = "the sequence was set back"
	db.Exec(t, `UPDATE outbox_relay SET owner = $1, lease_until = 'infinity'`, reason)
	stream.Unchecked = storedLimit
	s, err := Open(t.Context(), c.Config, stream)
	s.Close()
	if err == nil || errclass.Reason(err) != pinnedsql.ReasonChanged {
		t.Errorf("got %v, want the session to end", err)
	}
	if got := loadCheckpoints(t, c, db.Connect(t))[0].Halted; got != reason {
		t.Errorf("the halt is %q, want %q", got, reason)
	}
}

// After a crash, the next leader would take the event for delivered, and the pruner would delete its row.
func TestLimitPassesADeadLetterWithoutACheckpointOnlyOnceItIsStored(t *testing.T) {
	t.Parallel()
	const acked = storedLimit + 50
	db, c, stream := streamedDB(t)
	stream.DeadLetters = progress.NewDeadLetters()
	s, err := Open(t.Context(), c.Config, stream)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	row := loadCheckpoints(t, c, s.link.conn)[0]
	s.cfg.Recover, s.tables[row.OID] = true, &table{stored: progress.NewStoredRow(&row)}
	stream.DeadLetters.Add(row.OID, 3)

	db.Exec(t, `ALTER TABLE outbox_relay ADD CONSTRAINT rejecting CHECK (state -> 'dead' IS NULL)`)
	err = s.write(t.Context(), acked, false)
	if row = loadCheckpoints(t, c, s.link.conn)[0]; err == nil || row.SlotSeen != storedLimit {
		t.Errorf("the dead letter cannot be stored, but the limit is %s and the error is %v", row.SlotSeen, err)
	}

	db.Exec(t, `ALTER TABLE outbox_relay DROP CONSTRAINT rejecting`)
	if err := s.write(t.Context(), acked, false); err != nil {
		t.Fatal(err)
	}
	if row = loadCheckpoints(t, c, s.link.conn)[0]; row.State.Dead != "{[3,4)}" || row.SlotSeen != acked {
		t.Errorf("got the dead letters %q and the limit %s, want position 3 and %s", row.State.Dead, row.SlotSeen, acked)
	}
}
