package polling_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/replication"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

// reuseSQL inserts rows as if the sequence had been set back, and had caught up before a relay saw it.
func reuseSQL(prefix string, first, n int) string {
	return fmt.Sprintf(`INSERT INTO outbox (id, position) OVERRIDING SYSTEM VALUE SELECT '%s' || n, %d + n FROM generate_series(1, %d) n;`, prefix, first-1, n)
}

// followRepair requires that a relay cannot start, and executes its advice.
func followRepair(t *testing.T, db *pgtest.DB) {
	t.Helper()
	err := check(t, config(t, db.DSN, "a"))
	repair, ok := errors.AsType[*replication.Remedy](err)
	if !ok || errclass.Of(err) != errclass.Configuration {
		t.Fatalf("the check returned %v, want a configuration error with a repair", err)
	}
	for _, sql := range repair.SQL {
		db.Exec(t, sql)
	}
}

// The pruner has kept the oldest rows, so the table was never empty. The rows that reuse the pruned
// positions commit after the relay has moved on.
func TestSlowCommitOfPrunedPositionsIsSent(t *testing.T) {
	t.Parallel()
	for name, last := range map[string]int{"newest rows pruned": 20, "anchor kept": 19} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			db := outboxDB(t)
			r := relayOldRows(t, db)
			r.end(t, true)
			db.Exec(t, fmt.Sprintf(`DELETE FROM outbox WHERE position BETWEEN 6 AND %d`, last))
			slow := db.Connect(t)
			execute(t, slow, `BEGIN;`+reuseSQL("slow", 6, last-5))
			db.Exec(t, insertSQL("later", 20))
			r = startRelay(t, db)
			rows(r).want(t, numbered("later", 20)...)
			execute(t, slow, `COMMIT`)
			rows(r).want(t, numbered("slow", last-5)...)
		})
	}
}

// The transaction that carried the sequence past the newest rows was rolled back.
func TestReusedPositionsFarBelowTheAnchorHalt(t *testing.T) {
	t.Parallel()
	db := outboxDB(t)
	r := relayOldRows(t, db)
	db.Exec(t, reuseSQL("new", 2, 3)+`SELECT nextval('outbox_position_seq')`)
	await(t, db, `SELECT lease_until = 'infinity' FROM outbox_relay`)
	<-r.done
	wantDistrusted(t, db)
	followRepair(t, db)
	await(t, db, `SELECT done < 2 FROM outbox_relay`)
}

func TestDefaultFromAnotherSequenceIsRejected(t *testing.T) {
	t.Parallel()
	for name, owned := range map[string]string{"unowned": "NONE", "second owned sequence": "outbox.position"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			db := pgtest.NewDB(t)
			db.Exec(t, `CREATE TABLE outbox (id text PRIMARY KEY, position bigserial)`)
			setUp(t, db, standard("public.outbox"))
			r := relayOldRows(t, db)
			db.Exec(t, `DELETE FROM outbox WHERE position < 5; CREATE SEQUENCE other OWNED BY `+owned+`;
				ALTER TABLE outbox ALTER position SET DEFAULT nextval('other');`+insertSQL("new", 3))
			r.awaitFailure(t)

			store := progress.Store{Table: progress.DefaultProgress, Relay: "relay", Position: progress.DefaultPosition}
			conn := db.Connect(t)
			stored, err := store.Load(t.Context(), conn)
			if err != nil {
				t.Fatal(err)
			}
			if reason, err := store.Verify(t.Context(), conn, stored[0].OID); reason == "" && err == nil {
				t.Error("the pruner trusts the stored progress")
			}
			followRepair(t, db) // links the sequence
			followRepair(t, db) // raises it above the old rows
			write(t, db.Connect(t), "next")
			rows(startRelay(t, db)).want(t, numbered("new", 3)...)
			await(t, db, `SELECT done = 21 FROM outbox_relay`)
		})
	}
}

// A subscription copies the rows and the progress to a new table, but not the sequence's value.
func TestCopyWithoutItsSequenceHaltsUntilRepaired(t *testing.T) {
	t.Parallel()
	for name, written := range map[string]int{"sequence behind": 5, "sequence caught up": 30} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			eachFormat(t, outboxDB, func(t *testing.T, db *pgtest.DB) {
				relayOldRows(t, db).end(t, true)
				db.Exec(t, `ALTER TABLE outbox RENAME TO source; CREATE TABLE outbox (LIKE source INCLUDING ALL);
					UPDATE outbox_relay SET outbox = 'outbox'`)
				db.Exec(t, `INSERT INTO outbox OVERRIDING SYSTEM VALUE TABLE source; DROP TABLE source`)
				db.Exec(t, insertSQL("new", written))
				wantDistrusted(t, db)
				followRepair(t, db)
				r := startRelay(t, db)
				await(t, db, `SELECT done = (SELECT max(position) FROM outbox) FROM outbox_relay`)
				r.end(t, true)
				var got []string
				for len(rows(r).rows) > 0 {
					if id := <-rows(r).rows; id[0] == 'n' {
						got = append(got, id)
					}
				}
				if want := numbered("new", written); !slices.Equal(got, want) {
					t.Errorf("got %v, want %v", got, want)
				}
			})
		})
	}
}

// Writers lock their aggregate first, so they have transaction ids from before the reset. They refill the
// emptied table while no relay runs, except for the anchor's position.
func TestResetIsNoticedWhenItsWritersAreOlder(t *testing.T) {
	t.Parallel()
	const (
		truncate = `TRUNCATE outbox RESTART IDENTITY`
		setval   = `DELETE FROM outbox; SELECT setval('outbox_position_seq', 1, false)`
	)
	for name, tt := range map[string]struct{ reset, begin string }{
		"setval":                  {setval, `BEGIN`},
		"truncate":                {truncate, `BEGIN`},
		"truncate and savepoints": {truncate, `BEGIN; SAVEPOINT s`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			db := outboxDB(t)
			db.Exec(t, `CREATE TABLE aggregate ()`)
			writer := db.Connect(t)
			execute(t, writer, tt.begin+`; INSERT INTO aggregate DEFAULT VALUES`)
			relayOldRows(t, db).end(t, true)
			db.Exec(t, tt.reset)
			execute(t, writer, insertSQL("new", 19)+`SELECT nextval('outbox_position_seq'); COMMIT`)
			write(t, db.Connect(t), "next")
			wantDistrusted(t, db)
			rows(startRelay(t, db)).want(t, append(numbered("new", 19), "next")...)
		})
	}
}

// An open gap keeps the relay from regarding the emptied table as vacant.
func TestPositionsAboveAGapAreWatchedOnceEmptied(t *testing.T) {
	t.Parallel()
	db := outboxDB(t)
	slow := db.Connect(t)
	execute(t, slow, `BEGIN; SELECT nextval('outbox_position_seq')`)
	db.Exec(t, insertSQL("old", 5))
	r := startRelay(t, db)
	rows(r).want(t, numbered("old", 5)...)
	r.end(t, true)

	db.Exec(t, `DELETE FROM outbox`)
	execute(t, slow, reuseSQL("new", 1, 6))
	write(t, db.Connect(t), "later")
	r = startRelay(t, db)
	rows(r).want(t, "later")
	execute(t, slow, `COMMIT`)
	var got []string
	await(t, db, `SELECT gap_lo = '{}' AND skipped = '{}' FROM outbox_relay`)
	for r.end(t, true); len(rows(r).rows) > 0; {
		got = append(got, <-rows(r).rows)
	}
	if slices.Sort(got); !slices.Equal(got, numbered("new", 6)) {
		t.Errorf("got %v, want all six new rows", got)
	}
}
