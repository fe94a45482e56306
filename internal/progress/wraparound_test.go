package progress_test

import (
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/internal/progress/cursor"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

// The outbox was idle for more than 2^31 transactions, so its column, its progress row and its horizon are that old.
func TestNewRowsAreNewerThanOldProgress(t *testing.T) {
	t.Parallel()
	db := pgtest.CreateDB(t, pgtest.NewSkippable(t))
	table, row := renumbering{keyless: true, sql: `SELECT`}.apply(t, db.Connect(t))
	db.SkipTransactions(t)
	r := recoveryRig{t: t, conn: db.Connect(t)}

	execute(t, r.conn, insertEvents("new", 1)+`INSERT INTO events VALUES ('unnumbered', 0)`)
	var unnumbered int
	r.must(r.conn.QueryRow(t.Context(), `SELECT count(*) FROM events WHERE `+table.UnnumberedSQL()).Scan(&unnumbered))
	if unnumbered != 1 {
		t.Errorf("found %d rows without a position, want 1", unnumbered)
	}
	if _, reset, err := row.Check(t.Context(), r.conn, table); reset != nil || err != nil {
		t.Errorf("got %+v, %v for a table that fits its progress", reset, err)
	}

	execute(t, r.conn, `TRUNCATE events RESTART IDENTITY;`+insertEvents("old", 10))
	if _, reset, err := row.Check(t.Context(), r.conn, table); reset == nil || err != nil {
		t.Errorf("equal rows after a restart of the sequence pass for the delivered ones (%v)", err)
	}

	execute(t, r.conn, insertEvents("new", 1)+`ALTER TABLE events ADD rival serial`)
	withoutAnchor := progress.Row{OID: row.OID, XID: row.XID, Cursor: cursor.Cursor{Done: row.Done}}
	if changed, err := withoutAnchor.CountsRival(t.Context(), r.conn, table, "rival"); changed || err != nil {
		t.Errorf("the progress seems to count another column (%v)", err)
	}
}
