package checkpoint

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/internal/progress/cursor"
	"github.com/outbox-relay/outbox-relay/internal/progress/pinnedsql"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

// checkpointedDB has an empty outbox with a checkpoint. The relay has the name of the database.
func checkpointedDB(t *testing.T) (*pgtest.DB, *config) {
	t.Helper()
	db := pgtest.NewDB(t)
	db.Exec(t, progress.CreateSQL(progress.DefaultProgress))
	addCheckpointedTable(t, db, "outbox")
	return db, &config{Config: progress.Config{Name: db.Name, Progress: progress.DefaultProgress, Position: progress.DefaultPosition}}
}

func addCheckpointedTable(t *testing.T, db *pgtest.DB, name string) {
	t.Helper()
	db.Exec(t, fmt.Sprintf(`CREATE TABLE %[1]s (position bigserial PRIMARY KEY);
		INSERT INTO outbox_relay (name, outbox, mode, fresh, start_position, state)
		SELECT current_database(), '%[1]s'::regclass, 'replication', false, 0,
			jsonb_build_object('origin', jsonb_build_object('system', system_identifier::text, 'table', '%[1]s'::regclass::oid::int8))
		FROM pg_control_system()`, name))
}

func loadCheckpoints(t *testing.T, c *config, conn *pgx.Conn) []progress.Row {
	t.Helper()
	rows, err := c.loadLive(t.Context(), conn)
	if err != nil {
		t.Fatal(err)
	}
	return rows
}

func recoveryCause(ctx context.Context, c *config, conn *pgx.Conn, all, tracked []progress.Row, moved bool) (progress.RecoveryCause, error) {
	var cause progress.RecoveryCause
	err := pinnedsql.Pinned(ctx, conn, func(ctx context.Context) (err error) {
		cause, err = c.distrust(ctx, conn, all, tracked, new(dbstate.Slot), moved)
		return err
	})
	return cause, err
}

// A stream from that slot would send new events ahead of the skipped ones.
func TestMovedSlotIsTrustedOnlyIfTheCheckpointCoversEveryEvent(t *testing.T) {
	t.Parallel()
	const last = 2000
	db, c := checkpointedDB(t)
	db.Exec(t, fmt.Sprintf(`INSERT INTO outbox VALUES (1), (5); SELECT setval('outbox_position_seq', %d)`, last))
	conn := db.Connect(t)
	rows := loadCheckpoints(t, c, conn)
	trusted := func(checkpoint cursor.Cursor) bool {
		rows[0].Cursor = checkpoint
		cause, err := recoveryCause(t.Context(), c, conn, rows, rows, true)
		if err != nil {
			t.Fatal(err)
		}
		return cause == ""
	}

	if !trusted(cursor.Cursor{Done: last, Skipped: cursor.Ranges{{Lo: 2, Hi: 4}}, Gaps: cursor.Ranges{{Lo: 6, Hi: 9}}}) {
		t.Error("a recovery starts although every row is delivered")
	}
	for evidence, checkpoint := range map[string]cursor.Cursor{
		"a new position without a row": {Done: last - 1},
		"a sequence that was set back": {Done: last + 1},
		"a row in a gap":               {Done: last, Gaps: cursor.Ranges{{Lo: 5, Hi: 5}}},
		"a row at a skipped position":  {Done: last, Skipped: cursor.Ranges{{Lo: 5, Hi: 5}}},
		"a row among many pruned ones": {Done: last, Skipped: cursor.Ranges{{Lo: 2, Hi: last}}},
	} {
		if trusted(checkpoint) {
			t.Errorf("the slot is trusted despite %s", evidence)
		}
	}
	if _, err := db.Connect(t).Exec(t.Context(), `BEGIN; LOCK outbox`); err != nil {
		t.Fatal(err)
	}
	if trusted(cursor.Cursor{Done: last}) {
		t.Error("the slot is trusted although a lock has prevented the check")
	}
}

func TestRecoveryIsRefusedWhileTheSlotHasTheOnlyCopyOfAnEvent(t *testing.T) {
	t.Parallel()
	const deletedRow = "1 unsent events whose rows were deleted"
	db, c := checkpointedDB(t)
	addCheckpointedTable(t, db, "retired")
	db.Exec(t, `CREATE PUBLICATION events FOR TABLE outbox, retired`)
	db.Exec(t, `SELECT pg_create_logical_replication_slot(current_database(), 'pgoutput')`)
	conn := db.Connect(t)
	for _, step := range []struct{ name, sql, refusal string }{
		{"every event has its row", `INSERT INTO outbox SELECT FROM generate_series(1, 3); INSERT INTO retired DEFAULT VALUES`, ""},
		{"a table was dropped", `DROP TABLE retired`, "1 unsent events of a dropped table"},
		{"a row was deleted", `DELETE FROM outbox_relay WHERE outbox <> 'outbox'::regclass; DELETE FROM outbox WHERE position = 2`, deletedRow},
		{"the slot replays delivered events", `UPDATE outbox_relay SET slot_seen = pg_current_wal_lsn()`, ""},
		{"the stored limit is that of another server", `UPDATE outbox_relay SET slot_seen = 'FFFF/0'`, deletedRow},
		{"a later change cannot be decoded", `DROP PUBLICATION events; INSERT INTO outbox DEFAULT VALUES`, deletedRow},
	} {
		db.Exec(t, step.sql)
		err := c.checkDeleted(t.Context(), conn, "events", loadCheckpoints(t, c, conn), progress.RowsNotStreamed)
		if (err == nil) != (step.refusal == "") || !strings.Contains(fmt.Sprint(err), step.refusal) {
			t.Errorf("%s: got %v, want the refusal %q", step.name, err, step.refusal)
		}
	}
}

func TestSlotIsDistrustedIfATableCannotBeComparedWithItsCheckpoint(t *testing.T) {
	t.Parallel()
	db, c := checkpointedDB(t)
	addCheckpointedTable(t, db, "tenant")
	conn := db.Connect(t)
	for name, tt := range map[string]struct {
		moved, untrackable, restored bool
		want                         progress.RecoveryCause
	}{
		"a moved slot and idle tables":          {moved: true},
		"an untrackable table":                  {untrackable: true},
		"a moved slot and an untrackable table": {moved: true, untrackable: true, want: progress.SlotRecreated},
		"a checkpoint from another server":      {restored: true, want: progress.SlotRecreated},
	} {
		all := loadCheckpoints(t, c, conn)
		tracked := all
		if tt.untrackable {
			tracked = all[:1]
		}
		if tt.restored {
			all[1].State.Origin.System = "7"
		}
		cause, err := recoveryCause(t.Context(), c, conn, all, tracked, tt.moved)
		if err != nil || cause != tt.want {
			t.Errorf("%s: got the cause %q and the error %v, want %q", name, cause, err, tt.want)
		}
	}
}

// A stream would claim the row, and so remove its halt.
func TestSlotIsNotTrustedWhileATableIsHalted(t *testing.T) {
	t.Parallel()
	db, c := checkpointedDB(t)
	db.Exec(t, `UPDATE outbox_relay SET owner = 'the sequence was set back streaming from 1 1', lease_until = 'infinity'`)
	conn := db.Connect(t)
	rows := loadCheckpoints(t, c, conn)
	if cause, err := recoveryCause(t.Context(), c, conn, rows, rows, false); cause == "" || err != nil {
		t.Errorf("got the cause %q and the error %v, want a recovery", cause, err)
	}
}
