package polling_test

import (
	"context"
	"fmt"
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/replication/polling"
	"github.com/outbox-relay/outbox-relay/schema"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

// deliveredDB has an outbox whose rows up to a position are delivered, and an open snapshot that will keep them as dead rows.
func deliveredDB(t *testing.T, last int) *pgtest.DB {
	t.Helper()
	db := pgtest.NewMeteredDB(t)
	db.Exec(t, fmt.Sprintf(`CREATE TABLE outbox (id text, position serial PRIMARY KEY, body text) WITH (autovacuum_enabled = off);
		INSERT INTO outbox (id, body) SELECT 'old', repeat('x', 150) FROM generate_series(2, %d)`, last))
	setUp(t, db, standard("public.outbox"))
	// While an older transaction of another test is open, the relay cannot prove that these rows are old, and would resend them after a reset.
	await(t, db, `SELECT age(xmin) > age(pg_snapshot_xmin(pg_current_snapshot())::xid) FROM outbox WHERE position = 1`)
	sendOne(t, db)
	db.HoldSnapshot(t)
	return db
}

// stopper stops the relay after the round that reads the first row, so that its work does not depend on timing.
type stopper struct {
	*collector
	stop context.CancelFunc
}

func (s stopper) Insert(rel *schema.Relation, values []schema.Datum) error {
	s.stop()
	return s.collector.Insert(rel, values)
}

// sendOne inserts a row, and runs a relay until it has sent it.
func sendOne(t *testing.T, db *pgtest.DB) {
	t.Helper()
	db.Exec(t, `INSERT INTO outbox VALUES ('new')`)
	cfg := config(t, db.DSN, "a")
	source, err := polling.Open(t.Context(), polling.Config{Config: cfg}, newEvents())
	if err != nil {
		t.Fatal(err)
	}
	defer source.Close() //nolint:errcheck // Finish has stored everything
	stop, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	h := stopper{newCollector(), cancel}
	if err := source.Run(t.Context(), stop, h); err != nil {
		t.Fatal(err)
	}
	if err := source.Finish(t.Context(), h); err != nil {
		t.Fatal(err)
	}
	h.want(t, "new")
}

func markPruned(t *testing.T, db *pgtest.DB, last int) {
	t.Helper()
	db.Exec(t, fmt.Sprintf(`UPDATE outbox_relay SET skipped = '{[1,%d]}'`, last))
}

func TestDeliveryDoesNotWaitForPrunedRows(t *testing.T) {
	t.Parallel()
	pgtest.RequireFlat(t, 40_000, func(last int) map[string]int64 {
		db := deliveredDB(t, last)
		measure := func() int64 { return db.Buffers(t, "outbox", func() { sendOne(t, db) }) }
		buffers := map[string]int64{}
		db.Exec(t, `DELETE FROM outbox WHERE position > 1`)
		buffers["only the oldest row is left"] = measure()
		db.Exec(t, `DELETE FROM outbox WHERE position = 1; UPDATE outbox_relay SET skipped = '{}'`) // the last run has noticed some
		buffers["the relay has yet to notice the pruned rows"] = measure()
		markPruned(t, db, last)
		buffers["the relay watches the pruned positions"] = measure()
		return buffers
	})
}

func TestLateRowsAmongPrunedRowsAreSent(t *testing.T) {
	t.Parallel()
	const last = 50_000
	db := deliveredDB(t, last)
	db.Exec(t, `DELETE FROM outbox`)
	r := startRelay(t, db)
	await(t, db, fmt.Sprintf(`SELECT skipped @> int8range(1, %d) FROM outbox_relay`, last))
	db.Exec(t, `INSERT INTO outbox VALUES ('a', 7), ('b', 8)`)
	rows(r).want(t, "a", "b")
	r.end(t, true)

	// The stream would not carry this row, so the switch must wait for every step of the search.
	db.Exec(t, `INSERT INTO outbox VALUES ('c', 2000)`)
	r = startRelay(t, db)
	r.source.HandOver()
	<-r.done
	r.end(t, true)
	wantMode(t, db, progress.Streams)
	if len(rows(r).rows) != 1 {
		t.Fatalf("%d rows were sent before the switch, want 1", len(rows(r).rows))
	}
	rows(r).want(t, "c")
}

func TestResetIsNoticedFarBelowTheCursor(t *testing.T) {
	t.Parallel()
	db := deliveredDB(t, 20_000)
	db.Exec(t, `TRUNCATE outbox RESTART IDENTITY; INSERT INTO outbox VALUES ('a'), ('b'); SELECT setval('outbox_position_seq', 30000)`)
	rows(startRelay(t, db)).want(t, "a", "b")
}

// keepOldestSQL deletes far more of the newest rows than one observation examines, and keeps those up to 5.
const keepOldestSQL = `DELETE FROM outbox WHERE position > 5;`

func TestResetIsNoticedAboveTheRowsThatWereKept(t *testing.T) {
	t.Parallel()
	for name, interrupt := range map[string]bool{"in one session": false, "after a restart": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			db := deliveredDB(t, 150_000)
			db.Exec(t, keepOldestSQL+`SELECT setval('outbox_position_seq', 12000); INSERT INTO outbox VALUES ('a'), ('b');
				SELECT setval('outbox_position_seq', 150000)`)
			wantDistrusted(t, db)
			if interrupt { // the anchor moves before the search has reached the new rows
				sendOne(t, db)
				wantDistrusted(t, db)
			}
			rows(startRelay(t, db)).want(t, "a", "b")
		})
	}
}

func TestSlowCommitFarBelowTheAnchorIsSent(t *testing.T) {
	t.Parallel()
	const last = 50_000
	for name, highest := range map[string]int{"newest rows pruned": last, "anchor kept": last - 1} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			db := deliveredDB(t, last)
			db.Exec(t, fmt.Sprintf(`DELETE FROM outbox WHERE position BETWEEN 6 AND %d`, highest))
			slow := db.Connect(t)
			execute(t, slow, `BEGIN; INSERT INTO outbox VALUES ('a', 6), ('b', 7)`)
			db.Exec(t, `INSERT INTO outbox VALUES ('later')`)
			r := startRelay(t, db)
			rows(r).want(t, "later")
			await(t, db, fmt.Sprintf(`SELECT skipped @> int8range(6, %d) FROM outbox_relay`, highest))
			execute(t, slow, `COMMIT`)
			rows(r).want(t, "a", "b")
		})
	}
}

func TestSwitchFollowsTheSearchForTheRowsThatWereKept(t *testing.T) {
	t.Parallel()
	db := deliveredDB(t, 50_000)
	db.Exec(t, keepOldestSQL)
	r := startRelay(t, db)
	r.source.HandOver()
	<-r.done
	r.end(t, true)
	wantMode(t, db, progress.Streams)
	if len(rows(r).rows) != 0 {
		t.Errorf("%d rows were sent again", len(rows(r).rows))
	}
	await(t, db, `SELECT skipped @> int8range(6, 50000) FROM outbox_relay`)
}
