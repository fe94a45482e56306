package start_test

import (
	"strings"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/replication/start"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

const (
	hasSlotSQL = `SELECT EXISTS (SELECT FROM pg_replication_slots WHERE slot_name = current_database())`
	// The snapshot that a slot's creation exports ends with the replication connection.
	endExportSQL = `SELECT pg_terminate_backend(pid, 30000) FROM pg_stat_activity WHERE datname = current_database() AND backend_type = 'walsender'`
	endOwnSQL    = `SELECT pg_terminate_backend(pid, 30000) FROM pg_stat_activity
		WHERE datname = current_database() AND backend_type = 'client backend' AND starts_with(application_name, 'relay under test')`
	writeAndDeleteSQL = `INSERT INTO outbox VALUES (1); DELETE FROM outbox`
)

// disturbedFirstStart leaves snapshot.mode unset, and calls disturb between the slot's creation and the search for rows that it lacks.
func disturbedFirstStart(t *testing.T, db *pgtest.DB, disturb func()) start.Config {
	t.Helper()
	db.Exec(t, outboxTable+`; CREATE PUBLICATION outbox FOR TABLE outbox WITH (publish = 'insert')`)
	cfg := config(t, db)
	cfg.CreateSlot, cfg.SnapshotUnset = true, true
	connect := cfg.Connect
	var once sync.Once
	cfg.Connect = func() (*pgx.ConnConfig, error) {
		if scan[bool](t, db, hasSlotSQL) {
			once.Do(disturb)
		}
		return connect()
	}
	return cfg
}

func TestNewSlotIsKeptIfItsSnapshotHasEndedAndTheOutboxIsEmpty(t *testing.T) {
	t.Parallel()
	for name, faults := range map[string][]string{
		"replication connection ends": {endExportSQL},
		"both connections end":        {endExportSQL, endOwnSQL},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			db := pgtest.NewDB(t)
			cfg := disturbedFirstStart(t, db, func() {
				db.Exec(t, writeAndDeleteSQL)
				for _, fault := range faults {
					db.Exec(t, fault)
				}
			})
			if session, err := open(t, cfg); err == nil {
				session.Close()
			} else if errclass.Of(err) != errclass.Transient {
				t.Fatal(err)
			}
			mustOpen(t, cfg)
			wantWaiting(t, db, "1")
		})
	}
}

func TestNewSlotIsDroppedIfItsSnapshotHasEndedAndTheOutboxHasRows(t *testing.T) {
	t.Parallel()
	db := pgtest.NewDB(t)
	cfg := disturbedFirstStart(t, db, func() {
		db.Exec(t, `INSERT INTO outbox VALUES (1)`)
		db.Exec(t, endExportSQL)
	})
	if _, err := open(t, cfg); errclass.Reason(err) != progress.AboutExistingRows {
		t.Errorf("got %v, want a request for snapshot.mode", err)
	}
	if scan[bool](t, db, hasSlotSQL) {
		t.Error("the slot is left, so the next start would not ask")
	}
}

func TestNewSlotThatCannotBeCheckedIsDroppedLoudly(t *testing.T) {
	t.Parallel()
	db := pgtest.NewDB(t)
	locker := db.Connect(t)
	cfg := disturbedFirstStart(t, db, func() {
		db.Exec(t, endExportSQL)
		if _, err := locker.Exec(t.Context(), `BEGIN; LOCK outbox`); err != nil {
			t.Error(err)
		}
	})
	_, err := open(t, cfg)
	if err == nil || errclass.Of(err) != errclass.Transient || !strings.Contains(err.Error(), "dropped the new replication slot") {
		t.Errorf("got %v, want a transient error that mentions the drop", err)
	}
	if scan[bool](t, db, hasSlotSQL) {
		t.Error("the slot is left, so the next start would not check it")
	}
}
