package slotguard_test

import (
	"slices"
	"testing"

	"github.com/jackc/pglogrepl"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/internal/postgres/slotguard"
	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

func walEnd(t *testing.T, db *pgtest.DB) pglogrepl.LSN {
	t.Helper()
	end, err := dbstate.WALEnd(t.Context(), db.Connect(t))
	if err != nil {
		t.Fatal(err)
	}
	return end
}

// peek returns the number of messages of each type, and the relations of the oversized inserts.
func peek(t *testing.T, db *pgtest.DB, slot string, end pglogrepl.LSN) (counts map[byte]int, oversized []uint32) {
	t.Helper()
	counts = map[byte]int{}
	err := slotguard.Peek(t.Context(), db.Connect(t), slot, "Mixed Case", end, slotguard.Visitor{
		Message: func(message []byte) error {
			counts[message[0]]++
			return nil
		},
		Oversized: func(relation uint32) { oversized = append(oversized, relation) },
	})
	if err != nil {
		t.Fatal(err)
	}
	return counts, oversized
}

func TestPeekReadsABacklogInFewStepsAndLeavesTheSlot(t *testing.T) {
	t.Parallel()
	const transactions, rows = 6, 50_000
	db := pgtest.CreateDB(t, pgtest.New(t, pgserver.Config{Settings: map[string]string{"autovacuum": "off"}}))
	db.Exec(t, `CREATE TABLE events (n int); CREATE TABLE other (n int); CREATE PUBLICATION "Mixed Case" FOR TABLE events`)
	slot := createSlot(t, db, "slot")
	if _, err := db.Connect(t).Exec(t.Context(), `BEGIN; INSERT INTO other VALUES (1)`); err != nil {
		t.Fatal(err)
	}
	for range transactions {
		db.Exec(t, `INSERT INTO events SELECT generate_series(1, $1)`, rows)
		for range 3 { // each skips the rest of a 16 MB segment
			db.Exec(t, `INSERT INTO other VALUES (1); SELECT pg_switch_wal()`)
		}
	}
	db.Exec(t, `INSERT INTO other VALUES (1)`)
	end := walEnd(t, db)
	db.Exec(t, `INSERT INTO events VALUES (0)`)
	for range 2 {
		counts, _ := peek(t, db, slot, end)
		// Each decoding describes the table once.
		if decodings := counts['R']; counts['I'] != transactions*rows || decodings < 2 || decodings > 3 {
			t.Fatalf("%d inserts in %d decodings, want %d in 2 or 3", counts['I'], decodings, transactions*rows)
		}
	}
	if got := pgtest.Lines(t, db, slotsSQL); len(got) != 1 {
		t.Errorf("the slots are %q", got)
	}
}

func TestPeekLeavesLargeRowsOnTheServer(t *testing.T) {
	t.Parallel()
	db := pgtest.NewDB(t)
	db.Exec(t, `CREATE TABLE files (body text); ALTER TABLE files REPLICA IDENTITY FULL; CREATE PUBLICATION "Mixed Case" FOR TABLE files`)
	slot := createSlot(t, db, "slot")
	db.Exec(t, `INSERT INTO files VALUES (repeat('x', 17000000)), (repeat('x', 1000000)); UPDATE files SET body = body || 'y'; DELETE FROM files`)
	var files uint32
	if err := db.Connect(t).QueryRow(t.Context(), `SELECT 'files'::regclass::oid`).Scan(&files); err != nil {
		t.Fatal(err)
	}
	counts, oversized := peek(t, db, slot, walEnd(t, db))
	if counts['I'] != 1 || counts['U']+counts['D'] != 0 || !slices.Equal(oversized, []uint32{files}) {
		t.Errorf("got the messages %v and oversized inserts into %v, want one insert of each kind into %d", counts, oversized, files)
	}
}

func TestPeekStaysBelowTheLimitForTemporaryFiles(t *testing.T) {
	t.Parallel()
	const transactions, rows = 40, 1000 // 16 MB of messages
	db := pgtest.CreateDB(t, pgtest.New(t, pgserver.Config{Settings: map[string]string{"temp_file_limit": "8MB", "work_mem": "1MB"}}))
	db.Exec(t, `CREATE TABLE events (body text); CREATE PUBLICATION "Mixed Case" FOR TABLE events`)
	slot := createSlot(t, db, "slot")
	for range transactions {
		db.Exec(t, `INSERT INTO events SELECT repeat('x', 400) FROM generate_series(1, $1)`, rows)
	}
	if counts, _ := peek(t, db, slot, walEnd(t, db)); counts['I'] != transactions*rows {
		t.Errorf("%d inserts, want %d", counts['I'], transactions*rows)
	}
}

func TestPeekReadsCompressedRowsBelowTheLimitForTemporaryFiles(t *testing.T) {
	t.Parallel()
	db := pgtest.CreateDB(t, pgtest.New(t, pgserver.Config{Settings: map[string]string{"temp_file_limit": "8MB", "work_mem": "1MB"}}))
	db.Exec(t, `CREATE TABLE events (body text); CREATE PUBLICATION "Mixed Case" FOR TABLE events`)
	slot := createSlot(t, db, "slot")
	const small, large = 60_000, 300 // the small rows fill a step, which must not be visited again
	db.Exec(t, `INSERT INTO events SELECT 'x' FROM generate_series(1, $1)`, small)
	for range large {
		db.Exec(t, `INSERT INTO events VALUES (repeat('x', 100000))`)
	}
	if counts, _ := peek(t, db, slot, walEnd(t, db)); counts['I'] != small+large {
		t.Errorf("%d inserts, want %d", counts['I'], small+large)
	}

	db.Exec(t, `INSERT INTO events SELECT repeat('x', 100000) FROM generate_series(1, $1)`, large)
	ignore := slotguard.Visitor{Message: func([]byte) error { return nil }}
	err := slotguard.Peek(t.Context(), db.Connect(t), slot, "Mixed Case", walEnd(t, db), ignore)
	if !pgsession.IsRejected(err) {
		t.Errorf("one transaction above the limit: got %v, want the server's rejection", err)
	}
	if got := pgtest.Lines(t, db, slotsSQL); len(got) != 1 {
		t.Errorf("the slots are %q", got)
	}
}
