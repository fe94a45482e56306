package progress_test

import (
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/internal/progress/cursor"
)

// An operator empties the table and restarts its positions before a first start's stream has reached a deleted event.
func TestNewRowAtAnOldPositionWasNotPolled(t *testing.T) {
	t.Parallel()
	r := newRecoveryRig(t)
	execute(t, r.conn, `CREATE TABLE outbox (position bigserial PRIMARY KEY); INSERT INTO outbox VALUES (1), (3)`)
	var oid uint32
	r.must(r.conn.QueryRow(t.Context(), `SELECT 'outbox'::regclass::oid`).Scan(&oid))
	table, err := cursor.Describe(t.Context(), r.conn, progress.DefaultPosition, oid)
	r.must(err)
	polled, err := table.Observe(t.Context(), r.conn, new(cursor.Cursor), cursor.Shallow)
	r.must(err)
	execute(t, r.conn, `INSERT INTO outbox VALUES (2)`)

	unused, err := table.UnusedAt(t.Context(), r.conn, cursor.Range{Lo: 1, Hi: 3}, polled.Now)
	r.must(err)
	if len(unused) != 1 || unused[0] != (cursor.Range{Lo: 2, Hi: 2}) {
		t.Errorf("the positions without a polled row are %v, want only 2", unused)
	}
}
