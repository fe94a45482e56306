package polling_test

import (
	"fmt"
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

// serialDB has an outbox whose key is the position, which an INSERT may supply.
func serialDB(t *testing.T) *pgtest.DB {
	t.Helper()
	db := pgtest.NewDB(t)
	db.Exec(t, `CREATE TABLE outbox (id text, position serial PRIMARY KEY, body bytea DEFAULT 'body', sent_at timestamptz)`)
	setUp(t, db, standard("public.outbox"))
	return db
}

// eachFormat runs a test with and without the optional columns of the progress table.
func eachFormat(t *testing.T, newDB func(*testing.T) *pgtest.DB, test func(*testing.T, *pgtest.DB)) {
	t.Run("current", func(t *testing.T) {
		t.Parallel()
		test(t, newDB(t))
	})
	t.Run("unmigrated", func(t *testing.T) {
		t.Parallel()
		db := newDB(t)
		db.Exec(t, `ALTER TABLE outbox_relay DROP start_position, DROP checkpoint_at, DROP slot_seen, DROP doubt, DROP state, DROP skipped`)
		test(t, db)
	})
}

func execute(t testing.TB, w writer, sql string) {
	t.Helper()
	if _, err := w.Exec(t.Context(), sql); err != nil {
		t.Fatal(err)
	}
}

func startRelay(t *testing.T, db *pgtest.DB) *running {
	t.Helper()
	return run(t, config(t, db.DSN, "a"), newEvents(), newCollector())
}

// awaitRenewals waits until the relay has renewed its lease n times, and polled in between.
func awaitRenewals(t *testing.T, db *pgtest.DB, n int) {
	t.Helper()
	version := pgtest.Lines(t, db, `SELECT version::text FROM outbox_relay`)[0]
	await(t, db, fmt.Sprintf(`SELECT version >= %s + %d FROM outbox_relay`, version, n))
}

func TestGapStaysOpenBetweenNextvalAndInsert(t *testing.T) {
	t.Parallel()
	eachFormat(t, serialDB, func(t *testing.T, db *pgtest.DB) {
		slow := db.Connect(t)
		execute(t, slow, `BEGIN; SAVEPOINT s; SELECT nextval('outbox_position_seq'); ROLLBACK TO s`)
		write(t, db.Connect(t), "2")
		r := startRelay(t, db)
		rows(r).want(t, "2")
		awaitRenewals(t, db, 3)
		r.end(t, true)
		await(t, db, `SELECT gap_lo = '{1}' FROM outbox_relay`)

		execute(t, slow, `INSERT INTO outbox VALUES ('1', 1); INSERT INTO outbox VALUES ('3'); COMMIT`)
		rows(startRelay(t, db)).want(t, "1", "3")
	})
}

func TestNumberFromEarlierTransactionIsSent(t *testing.T) {
	t.Parallel()
	eachFormat(t, serialDB, func(t *testing.T, db *pgtest.DB) {
		db.Exec(t, `INSERT INTO outbox VALUES ('1'); SELECT setval('outbox_position_seq', 3); INSERT INTO outbox VALUES ('4')`)
		r := startRelay(t, db)
		rows(r).want(t, "1", "4")
		await(t, db, `SELECT done = 4 AND gap_lo = '{}' FROM outbox_relay`)
		db.Exec(t, `INSERT INTO outbox VALUES ('3', 3); INSERT INTO outbox VALUES ('5')`)
		rows(r).want(t, "3", "5")
		r.end(t, true)

		r = startRelay(t, db)
		db.Exec(t, `INSERT INTO outbox VALUES ('2', 2)`)
		rows(r).want(t, "2")
	})
}

func TestLateRowIsUndeliveredWhileRelayIsDown(t *testing.T) {
	t.Parallel()
	db := serialDB(t)
	db.Exec(t, `INSERT INTO outbox SELECT n, n FROM generate_series(1, 5001, 2) n; SELECT setval('outbox_position_seq', 5001)`)
	r := startRelay(t, db)
	await(t, db, `SELECT done = 5001 AND gap_lo = '{}' FROM outbox_relay`)
	r.end(t, true)

	db.Exec(t, `INSERT INTO outbox VALUES ('a', 2), ('b', 3000), ('c', DEFAULT)`)
	cfg := config(t, db.DSN, "a")
	await(t, db, `SELECT array_agg(id ORDER BY id) = '{a,b,c}' FROM outbox WHERE NOT `+cfg.Delivered())
	r = startRelay(t, db)
	rows(r).want(t, "a", "b", "c")
	r.end(t, true)
	await(t, db, `SELECT bool_and(`+cfg.Delivered()+`) FROM outbox`)
}

func TestHandOverSendsLateRowsFirst(t *testing.T) {
	t.Parallel()
	db := serialDB(t)
	db.Exec(t, `SELECT nextval('outbox_position_seq'); INSERT INTO outbox VALUES ('2')`)
	r := startRelay(t, db)
	await(t, db, `SELECT done = 2 AND gap_lo = '{}' FROM outbox_relay`)
	db.Exec(t, `INSERT INTO outbox VALUES ('1', 1)`)
	r.source.HandOver()
	<-r.done
	r.end(t, true)
	rows(r).want(t, "2", "1")
	wantMode(t, db, progress.Streams)
}

func TestLateRowsOfOneTransactionKeepTheirOrder(t *testing.T) {
	t.Parallel()
	for name, positions := range map[string]struct{ early, late string }{
		"one wide range":         {`VALUES (1), (5002)`, `SELECT generate_series(2, 5001)`},
		"both ends of a range":   {`VALUES (1), (1000000)`, `VALUES (2), (500000), (999999)`},
		"wide and narrow ranges": {`VALUES (1), (3000), (3003)`, `SELECT generate_series(2, 2999) UNION VALUES (3001), (3002)`},
		"scattered positions":    {`SELECT generate_series(1, 6001, 2)`, `SELECT generate_series(2, 6000, 2)`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			db := serialDB(t)
			insert := func(numbers string) string { return `INSERT INTO outbox SELECT n, n FROM (` + numbers + `) p(n);` }
			sorted := func(numbers string) []string {
				return pgtest.Lines(t, db, `SELECT n::text FROM (`+numbers+`) p(n) ORDER BY p.n`)
			}
			db.Exec(t, insert(positions.early)+`SELECT setval('outbox_position_seq', max(position)) FROM outbox`)
			r := startRelay(t, db)
			rows(r).want(t, sorted(positions.early)...)
			await(t, db, `SELECT done = (SELECT max(position) FROM outbox) AND NOT isempty(skipped) FROM outbox_relay`)
			db.Exec(t, insert(positions.late)+`INSERT INTO outbox VALUES ('new')`)
			rows(r).want(t, append(sorted(positions.late), "new")...)
		})
	}
}
