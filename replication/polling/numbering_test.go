package polling_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/replication"
	"github.com/outbox-relay/outbox-relay/replication/polling"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

func insertSQL(prefix string, n int) string {
	return fmt.Sprintf(`INSERT INTO outbox (id) SELECT '%s' || n FROM generate_series(1, %d) n;`, prefix, n)
}

func numbered(prefix string, n int) (ids []string) {
	for i := range n {
		ids = append(ids, fmt.Sprint(prefix, i+1))
	}
	return ids
}

// relayOldRows returns a relay that has delivered and recorded 20 rows.
func relayOldRows(t *testing.T, db *pgtest.DB) *running {
	t.Helper()
	db.Exec(t, insertSQL("old", 20))
	r := startRelay(t, db)
	rows(r).want(t, numbered("old", 20)...)
	await(t, db, `SELECT done = 20 FROM outbox_relay`)
	return r
}

// wantDistrusted checks that the pruner would delete nothing.
func wantDistrusted(t *testing.T, db *pgtest.DB) {
	t.Helper()
	store := progress.Store{Table: progress.DefaultProgress, Relay: "relay", Position: progress.DefaultPosition}
	conn := db.Connect(t)
	stored, err := store.Load(t.Context(), conn)
	if err != nil {
		t.Fatal(err)
	}
	if reason, err := store.Verify(t.Context(), conn, stored[0].OID); reason == "" || err != nil {
		t.Errorf("the stored progress is trusted; error: %v", err)
	}
}

func TestRowsAfterResetAreSent(t *testing.T) {
	t.Parallel()
	const (
		setval   = `DELETE FROM outbox; SELECT setval('outbox_position_seq', 1, false);`
		truncate = `TRUNCATE outbox RESTART IDENTITY;`
	)
	for _, tt := range []struct {
		name  string
		newDB func(*testing.T) *pgtest.DB
		sql   string
		want  []string
	}{
		{"setval", outboxDB, setval + insertSQL("new", 30), numbered("new", 30)},
		{"setval to the same end", outboxDB, setval + insertSQL("new", 20), numbered("new", 20)},
		{"setval with a serial key", serialDB, setval + insertSQL("new", 30), numbered("new", 30)},
		{"truncate", outboxDB, truncate + insertSQL("new", 30), numbered("new", 30)},
		{"truncate and equal content", serialDB, truncate + insertSQL("old", 30), numbered("old", 30)},
		{"last position left unused", outboxDB, setval + insertSQL("new", 15) + `SELECT setval('outbox_position_seq', 25)`, numbered("new", 15)},
	} {
		for _, stopped := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s/stopped=%t", tt.name, stopped), func(t *testing.T) {
				t.Parallel()
				db := tt.newDB(t)
				r := relayOldRows(t, db)
				if stopped {
					r.end(t, true)
				}
				db.Exec(t, `LOCK outbox;`+tt.sql)
				if stopped {
					wantDistrusted(t, db)
					r = startRelay(t, db)
				}
				rows(r).want(t, tt.want...)
				write(t, db.Connect(t), "next")
				rows(r).want(t, "next")
			})
		}
	}
}

func TestTruncateIsNoticedInBothFormats(t *testing.T) {
	t.Parallel()
	eachFormat(t, outboxDB, func(t *testing.T, db *pgtest.DB) {
		relayOldRows(t, db).end(t, true)
		db.Exec(t, `TRUNCATE outbox RESTART IDENTITY`)
		db.Exec(t, insertSQL("new", 30))
		r := startRelay(t, db)
		rows(r).want(t, numbered("new", 30)...)

		slow := db.Connect(t)
		execute(t, slow, `BEGIN; TRUNCATE outbox RESTART IDENTITY; COMMIT; BEGIN;`+insertSQL("slow", 40))
		awaitRenewals(t, db, 4)
		execute(t, slow, `COMMIT`)
		rows(r).want(t, numbered("slow", 40)...)
	})
}

func TestMaintenanceResendsNothing(t *testing.T) {
	t.Parallel()
	eachFormat(t, serialDB, func(t *testing.T, db *pgtest.DB) {
		r := relayOldRows(t, db)
		for round, integer := range []string{"bigint", "integer"} {
			for _, sql := range []string{
				fmt.Sprintf(`ALTER TABLE outbox ALTER position TYPE %[1]s; ALTER SEQUENCE outbox_position_seq AS %[1]s`, integer),
				`UPDATE outbox SET sent_at = now()`,
				`VACUUM FULL outbox`,
				`SELECT setval('outbox_position_seq', max(position) + 1, false) FROM outbox`,
				fmt.Sprintf(`ALTER SEQUENCE outbox_position_seq RESTART WITH %d`, 1000*(round+1)),
				`DELETE FROM outbox WHERE position = (SELECT max(position) FROM outbox)`,
			} {
				if round == 1 {
					r.end(t, true)
				}
				db.Exec(t, sql)
				if round == 1 {
					r = startRelay(t, db)
				}
				write(t, db.Connect(t), sql)
				rows(r).want(t, sql)
			}
		}
		db.Exec(t, `SELECT setval('outbox_position_seq', 3000)`)
		await(t, db, `SELECT done = 3000 FROM outbox_relay`)
		db.Exec(t, `SELECT setval('outbox_position_seq', max(position)) FROM outbox`)
		write(t, db.Connect(t), "last")
		rows(r).want(t, "last")
	})
}

func TestSharedPositionsHaltUntilRepaired(t *testing.T) {
	t.Parallel()
	for name, first := range map[string]int{"sequence behind": 5, "sequence caught up": 25} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			eachFormat(t, outboxDB, func(t *testing.T, db *pgtest.DB) {
				r := relayOldRows(t, db)
				db.Exec(t, `SELECT setval('outbox_position_seq', 1, false);`+insertSQL("a", first))
				select {
				case <-r.done:
				case <-time.After(patience):
					t.Fatal("the relay continues")
				}
				db.Exec(t, insertSQL("b", 30))
				wantDistrusted(t, db)

				cfg := config(t, db.DSN, "b")
				_, err := polling.Open(t.Context(), polling.Config{Config: cfg}, newEvents())
				var repair *replication.Remedy
				if !errors.As(err, &repair) {
					t.Fatalf("a restart returned %v, want a repair", err)
				}
				db.Exec(t, insertSQL("c", 5))
				for _, sql := range repair.SQL {
					db.Exec(t, sql)
				}
				cfg.Batch, cfg.BatchSize = 3, 15 // both limits fall between rows that share a position
				r = run(t, cfg, newEvents(), newCollector())
				await(t, db, `SELECT done = (SELECT max(position) FROM outbox) FROM outbox_relay`)
				r.end(t, true)
				var got []string
				for len(rows(r).rows) > 0 {
					if id := <-rows(r).rows; id[0] != 'o' {
						got = append(got, id)
					}
				}
				if want := slices.Concat(numbered("a", first), numbered("b", 30), numbered("c", 5)); !slices.Equal(got, want) {
					t.Errorf("got %v, want %v", got, want)
				}
			})
		})
	}
}

// The sequence catches up at once, and the rows that reuse positions commit only after the
// relay has moved far beyond them.
func TestSlowCommitOfReusedPositionsHalts(t *testing.T) {
	t.Parallel()
	for _, stopped := range []bool{false, true} {
		t.Run(fmt.Sprintf("stopped=%t", stopped), func(t *testing.T) {
			t.Parallel()
			db := outboxDB(t)
			r := relayOldRows(t, db)
			slow := db.Connect(t)
			execute(t, slow, `BEGIN; INSERT INTO outbox (id, position) OVERRIDING SYSTEM VALUE VALUES ('a', 19), ('b', 20)`)
			db.Exec(t, insertSQL("later", 50))
			rows(r).want(t, numbered("later", 50)...)
			awaitRenewals(t, db, 4)
			if stopped {
				r.end(t, true)
			}
			execute(t, slow, `COMMIT`)
			wantDistrusted(t, db)
			if !stopped {
				await(t, db, `SELECT lease_until = 'infinity' FROM outbox_relay`)
			}
			_, err := polling.Open(t.Context(), polling.Config{Config: config(t, db.DSN, "a")}, newEvents())
			var repair *replication.Remedy
			if !errors.As(err, &repair) {
				t.Fatalf("a restart returned %v, want a repair", err)
			}
			db.Exec(t, repair.SQL[0])
			await(t, db, `SELECT done < 19 FROM outbox_relay`)
			r = startRelay(t, db)
			write(t, db.Connect(t), "next")
			await(t, db, `SELECT done = 71 AND state #>> '{head,position}' = '71' FROM outbox_relay`)
			r.end(t, true)
		})
	}
}

func TestResetBeforeCleanupCommitsDoesNotHalt(t *testing.T) {
	t.Parallel()
	db := outboxDB(t)
	r := relayOldRows(t, db)
	db.Exec(t, `DELETE FROM outbox; SELECT setval('outbox_position_seq', 1, false), pg_sleep(0.1)`)
	write(t, db.Connect(t), "new")
	rows(r).want(t, "new")
}
