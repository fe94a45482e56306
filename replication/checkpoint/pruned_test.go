package checkpoint

import (
	"context"
	"fmt"
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/internal/progress/cursor"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

// prunedDB has an outbox with one row after a position. An open snapshot keeps the earlier ones as dead rows.
func prunedDB(t *testing.T, last int) *pgtest.DB {
	t.Helper()
	db := pgtest.NewMeteredDB(t)
	db.Exec(t, fmt.Sprintf(`CREATE TABLE outbox (position serial PRIMARY KEY, body text) WITH (autovacuum_enabled = off);
		INSERT INTO outbox (body) SELECT repeat('x', 150) FROM generate_series(0, %d)`, last))
	db.HoldSnapshot(t)
	db.Exec(t, `DELETE FROM outbox WHERE position <= $1`, last)
	return db
}

// runRounds visits and compares the outbox, starting from a cursor, until done returns true.
func runRounds(t *testing.T, db *pgtest.DB, from cursor.Cursor, done func(*table) bool) {
	t.Helper()
	ctx, conn := pgtest.Bounded(t), db.Connect(t)
	defer conn.Close(ctx) //nolint:errcheck // nothing is left to commit
	var oid uint32
	if err := conn.QueryRow(ctx, `SELECT 'outbox'::regclass::oid`).Scan(&oid); err != nil {
		t.Fatal(err)
	}
	s := newSession(progress.Config{Position: "position", Recover: true}, Stream{})
	s.db = &connection{config: &s.cfg, conn: conn}
	numbered, err := s.db.describe(ctx, oid)
	if err != nil {
		t.Fatal(err)
	}
	outbox := &table{numbered: numbered, cursor: from, based: true}
	outbox.audit()
	s.tables[oid] = outbox
	for finished := false; !finished; finished = done(outbox) {
		err := s.onTable(ctx, outbox, func(ctx context.Context) error { return s.visit(ctx, outbox, nil) })
		if err == nil {
			_, err = s.compare(ctx, 0)
		}
		if err != nil || outbox.failure != nil {
			t.Fatal(err, outbox.failure)
		}
	}
}

func vacatedCursor(last int) cursor.Cursor {
	return cursor.Cursor{Done: int64(last) + 1, Skipped: cursor.Ranges{{Lo: 1, Hi: int64(last)}}}
}

func TestRoundDoesNotGrowWithPrunedRows(t *testing.T) {
	t.Parallel()
	pgtest.RequireFlat(t, 30_000, func(last int) map[string]int64 {
		db := prunedDB(t, last)
		measure := func(from cursor.Cursor) int64 {
			return db.Buffers(t, "outbox", func() { runRounds(t, db, from, func(*table) bool { return true }) })
		}
		return map[string]int64{
			"the checkpoint has yet to notice the pruned rows": measure(cursor.Cursor{Done: int64(last) + 1}),
			"the checkpoint watches the pruned positions":      measure(vacatedCursor(last)),
		}
	})
}

func TestRoundsFindLateRowAmongPrunedRows(t *testing.T) {
	t.Parallel()
	const last, late = 50_000, 7
	db := prunedDB(t, last)
	runRounds(t, db, cursor.Cursor{Done: last + 1}, func(outbox *table) bool { return outbox.cursor.Vacated() == last })
	db.Exec(t, `INSERT INTO outbox VALUES ($1)`, late)
	runRounds(t, db, vacatedCursor(last), func(outbox *table) bool { return outbox.suspect != nil && outbox.suspect.position == late })
}

// A recovery would attribute the uncounted deletions to a large rollback, and report it as a loss.
func TestCheckpointCountsTheDeletionsOfTheRowsThatItFindsPruned(t *testing.T) {
	t.Parallel()
	const pruned = 200
	db := pgtest.CreateDB(t, pgtest.SharedSince(t, 15)) // for pg_stat_force_next_flush
	db.Exec(t, fmt.Sprintf(`CREATE TABLE outbox (position serial PRIMARY KEY); INSERT INTO outbox SELECT FROM generate_series(0, %d)`, pruned))
	runRounds(t, db, cursor.Cursor{Done: pruned + 1}, func(outbox *table) bool {
		if outbox.cursor.Vacated() < pruned {
			db.Exec(t, fmt.Sprintf(`DELETE FROM outbox WHERE position <= %d; SELECT pg_stat_force_next_flush()`, pruned))
			return false
		}
		if got := outbox.state.Activity.Deleted; got != pruned {
			t.Errorf("the checkpoint counts %d deletions, want %d", got, pruned)
		}
		return true
	})
}
