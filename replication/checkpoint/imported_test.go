package checkpoint

import (
	"fmt"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/progress"
)

// The slot has events 1 to 6. Rows 1 and 2 were pruned in another cluster, from which the progress row was replicated.
func TestImportedProgressTellsPrunedRowsFromLostOnes(t *testing.T) {
	t.Parallel()
	db, c := checkpointedDB(t)
	db.Exec(t, `CREATE PUBLICATION events FOR TABLE outbox WITH (publish = 'insert')`)
	db.Exec(t, `SELECT pg_create_logical_replication_slot(current_database(), 'pgoutput')`)
	db.Exec(t, `INSERT INTO outbox SELECT FROM generate_series(1, 6); DELETE FROM outbox WHERE position <= 2;
		UPDATE outbox_relay SET done = 5, skipped = '{[1,2]}'`)
	conn := db.Connect(t)
	const imported = `UPDATE outbox_relay SET state = jsonb_set(state, '{origin}', '{"system": "7", "table": 1}')`
	for _, step := range []struct{ name, sql, refusal string }{
		{"the progress is this cluster's", `SELECT`, "2 unsent events whose rows were deleted"},
		{"it is imported", imported, ""},
		{"a row after the checkpoint was deleted", `DELETE FROM outbox WHERE position = 6`, "1 unsent events whose rows were deleted"},
		{"the other cluster's limit lies within this WAL", `UPDATE outbox_relay SET slot_seen = pg_current_wal_lsn()`, "1 unsent events whose rows were deleted"},
		{"a row was deleted before polling read it", `DELETE FROM outbox WHERE position = 4; UPDATE outbox_relay SET skipped = '{[1,2], [4,4]}'`,
			"2 unsent events whose rows were deleted"},
	} {
		db.Exec(t, step.sql)
		err := c.checkDeleted(t.Context(), conn, "events", loadCheckpoints(t, c, conn), progress.SlotRecreated)
		if (err == nil) != (step.refusal == "") || !strings.Contains(fmt.Sprint(err), step.refusal) {
			t.Errorf("%s: got %v, want the refusal %q", step.name, err, step.refusal)
		}
	}

	// Without the server's identifier, the search must still run, and must trust only the covered positions 3 and 5.
	db.Exec(t, `UPDATE outbox_relay SET slot_seen = NULL`)
	db.RejectFunctions(t, "^pg_control_system$")
	rows := loadCheckpoints(t, c, conn)
	waiting, err := c.readWaiting(t.Context(), db.Connect(t), "events", rows)
	if err != nil {
		t.Fatalf("the search fails without pg_control_system(): %v", err)
	}
	if unsent := waiting.of(rows[0].OID); unsent.Count() != 4 {
		t.Errorf("the unsent positions are %v, want 1, 2, 4 and 6", unsent)
	}
}
