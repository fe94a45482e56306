package polling

import (
	"math"
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/progress/cursor"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

// A writer may be listed under another id once it is prepared. It then looks like one writer that has ended and
// one that has begun, but it still holds its positions.
func TestPreparedWriterUnderANewIDKeepsItsGapsOpen(t *testing.T) {
	t.Parallel()
	const beforeWriter, afterWriter = 10, 20
	var g gapTracker
	// Writers without ids never match those of the previous list.
	list := func(known int64, writers ...cursor.Writer) { g.update(writers, probe{}, math.MaxInt64, known) }
	list(beforeWriter)
	list(afterWriter, cursor.Writer{})
	for range 2 {
		if list(afterWriter, cursor.Writer{Prepared: true}); g.closable() != beforeWriter {
			t.Fatalf("the gaps up to %d may close while the writer is prepared, want %d", g.closable(), beforeWriter)
		}
	}

	list(afterWriter) // the writer may have committed after this read
	if list(afterWriter); g.closable() != afterWriter {
		t.Errorf("the gaps up to %d may close after the writer has ended, want %d", g.closable(), afterWriter)
	}
}

func TestOldestOpenWriterKeepsItsGapsOpen(t *testing.T) {
	t.Parallel()
	db := pgtest.NewDB(t)
	db.Exec(t, `CREATE TABLE outbox (id int)`)
	conn := db.Connect(t)
	var table uint32
	if err := conn.QueryRow(t.Context(), `SELECT 'outbox'::regclass::oid`).Scan(&table); err != nil {
		t.Fatal(err)
	}
	const beforeWriters = 10
	var g gapTracker
	g.update(nil, probe{}, math.MaxInt64, beforeWriters)
	for _, known := range []int64{20, 30, 40} {
		if _, err := db.Connect(t).Exec(t.Context(), `BEGIN; LOCK outbox IN ROW EXCLUSIVE MODE`); err != nil {
			t.Fatal(err)
		}
		writers, err := cursor.ListWriters(t.Context(), conn, []uint32{table})
		if err != nil {
			t.Fatal(err)
		}
		if g.update(writers, probe{}, math.MaxInt64, known); g.closable() != beforeWriters {
			t.Errorf("with %d open writers, the gaps up to %d may close, want %d", len(writers), g.closable(), beforeWriters)
		}
	}
}

func TestGapsBeyondAFullReadStayOpen(t *testing.T) {
	t.Parallel()
	const lastRead, known = 10, 20
	var g gapTracker
	g.update(nil, probe{}, math.MaxInt64, known)
	if g.update(nil, probe{}, lastRead, known); g.closable() != lastRead {
		t.Errorf("the gaps up to %d may close after a read up to %d", g.closable(), lastRead)
	}
}
