package start_test

import (
	"errors"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/replication/start"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

// onEitherOutbox runs a test once for each table of a relay that has two.
func onEitherOutbox(t *testing.T, test func(t *testing.T, db *pgtest.DB, cfg start.Config, table string)) {
	t.Helper()
	both, err := dbstate.ParseList("public.billing,public.outbox")
	if err != nil {
		t.Fatal(err)
	}
	for _, table := range []string{"billing", "outbox"} {
		t.Run(table, func(t *testing.T) {
			t.Parallel()
			db := pgtest.NewDB(t)
			db.Exec(t, twoRows+`; CREATE TABLE billing (LIKE outbox INCLUDING ALL)`)
			cfg := config(t, db)
			cfg.Tables.IncludeTables = both
			test(t, db, cfg, table)
		})
	}
}

// committer commits a transaction once the start reports that it waits.
type committer struct {
	*events
	commit func()
}

func (c committer) WaitingForTransaction(int32, string, string, time.Duration) { c.commit() }

// If the writer's row was inserted while its table was not published, only the snapshot can send it.
func TestSnapshotThatKeepsItsSlotWaitsForAWriterOfEitherTable(t *testing.T) {
	t.Parallel()
	onEitherOutbox(t, func(t *testing.T, db *pgtest.DB, cfg start.Config, table string) {
		mustOpen(t, cfg)
		awaitFree(t, db)
		cfg.Snapshot, cfg.Progress = start.WhenNeeded, dbstate.Name{Schema: "public", Table: "outbox_relay"}
		db.Exec(t, progress.CreateSQL(cfg.Progress))
		db.Exec(t, `INSERT INTO outbox_relay (name, outbox, mode, done, state)
			VALUES (current_database(), 'outbox', 'replication', 0, '{"snapshot_unfinished": true}')`)
		writer := db.Connect(t)
		write := func(sql string) {
			if _, err := writer.Exec(t.Context(), sql); err != nil {
				t.Error(err)
			}
		}
		write(`BEGIN; INSERT INTO ` + table + ` VALUES (3, 'late')`)

		session, err := start.Open(within(t), cfg, &start.Memory{}, committer{newEvents(), sync.OnceFunc(func() { write(`COMMIT`) })})
		if err != nil {
			t.Fatal(err)
		}
		defer session.Close()
		if session.Snapshot == nil {
			t.Fatal("there is no snapshot")
		}
		var r rereader
		if err := session.Snapshot.Run(within(t), &r); err != nil || !slices.Contains(r.texts, "late") {
			t.Errorf("the snapshot has %q, want the writer's row too: %v", r.texts, err)
		}
	})
}

func TestSnapshotNoticesARewriteOfEitherTable(t *testing.T) {
	t.Parallel()
	onEitherOutbox(t, func(t *testing.T, db *pgtest.DB, cfg start.Config, table string) {
		cfg.Snapshot = start.Initial
		migrate := func() { db.Exec(t, `ALTER TABLE `+table+` ALTER id TYPE bigint`) }
		session, err := start.Open(within(t), cfg, &start.Memory{}, migrator{newEvents(), migrate})
		if err == nil {
			session.Close()
		}
		if !errors.Is(err, dbstate.ErrRewritten) {
			t.Errorf("got %v, want %v", err, dbstate.ErrRewritten)
		}
	})
}
