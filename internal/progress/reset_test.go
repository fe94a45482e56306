package progress_test

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/internal/progress/cursor"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

// renumbering changes a table whose ten rows are delivered.
type renumbering struct {
	sql     string
	keyless bool          // only its content identifies a row
	unused  int64         // positions after the last row that the cursor has passed
	want    *cursor.Reset // without its reason
}

func insertEvents(prefix string, rows int) string {
	return fmt.Sprintf(`INSERT INTO events SELECT '%s' || n FROM generate_series(1, %d) n;`, prefix, rows)
}

func deleteAbove(position int) string {
	return fmt.Sprintf(`DELETE FROM events WHERE position > %d;`, position)
}

func continueAfter(position int) string {
	return fmt.Sprintf(`SELECT setval('events_position_seq', %d, false);`, position+1)
}

// apply returns the progress from before the change. Its horizon is the change's own transaction id, which is the
// tightest bound, and does not depend on the transactions of other tests.
func (r renumbering) apply(t *testing.T, conn *pgx.Conn) (*cursor.Table, progress.Row) {
	t.Helper()
	ctx, key := t.Context(), "PRIMARY KEY"
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	if r.keyless {
		key = ""
	}
	_, err := conn.Exec(ctx, `DROP TABLE IF EXISTS events; CREATE TABLE events (id text `+key+`, position bigserial);`+insertEvents("old", 10))
	must(err)
	row := progress.Row{Cursor: cursor.Cursor{Done: 10 + r.unused}}
	must(conn.QueryRow(ctx, `SELECT tableoid, xmin FROM events LIMIT 1`).Scan(&row.OID, &row.XID))
	table, err := cursor.Describe(ctx, conn, store.Position, row.OID)
	must(err)
	row.Anchor, err = table.FindAnchor(ctx, conn, cursor.Range{Lo: 1, Hi: row.Done}, nil)
	must(err)
	var xid uint64
	must(pgx.BeginFunc(ctx, conn, func(tx pgx.Tx) error {
		_, err := tx.Exec(ctx, r.sql)
		return errors.Join(err, tx.QueryRow(ctx, `SELECT pg_current_xact_id()::text::int8`).Scan(&xid))
	}))
	row.State = progress.State{Origin: table.Origin, Verified: cursor.Horizon{Oldest: xid, Next: xid}}
	return table, row
}

func renumberings() map[string]renumbering {
	mixed := &cursor.Reset{Mixed: true}
	resume := func(position int64) *cursor.Reset { return &cursor.Reset{Resume: position} }
	return map[string]renumbering{
		"new rows":                 {sql: insertEvents("new", 3)},
		"updated rows":             {sql: `UPDATE events SET id = id`},
		"updated rows without key": {sql: `UPDATE events SET id = id`, keyless: true},
		"newest row deleted":       {sql: deleteAbove(9)},
		"all rows deleted":         {sql: deleteAbove(0)},

		"sequence below a delivered row": {sql: continueAfter(9), want: mixed},
		"sequence below an unread row":   {sql: insertEvents("new", 2) + continueAfter(11), want: mixed},
		"second row at the anchor":       {sql: continueAfter(9) + insertEvents("new", 1) + `UPDATE events SET id = id`, want: mixed},
		"second row far below":           {sql: `INSERT INTO events VALUES ('new', 1)`, want: mixed},

		"unused position taken back": {sql: continueAfter(11), unused: 2, want: &cursor.Reset{Harmless: true, Resume: 10}},
		"last position taken back":   {sql: deleteAbove(9) + continueAfter(9), want: resume(9)},
		"newest rows replaced":       {sql: deleteAbove(7) + continueAfter(7) + insertEvents("new", 5), want: resume(7)},
		"anchor's position unused":   {sql: deleteAbove(7) + continueAfter(7) + insertEvents("new", 2) + continueAfter(20), want: resume(7)},
		"all rows replaced":          {sql: deleteAbove(0) + continueAfter(0) + insertEvents("new", 10), want: resume(0)},
		"equal rows after a restart": {sql: `TRUNCATE events RESTART IDENTITY;` + insertEvents("old", 10), keyless: true, want: resume(0)},
	}
}

func TestResetIsFoundExactlyWhenPositionsAreReused(t *testing.T) {
	t.Parallel()
	conn := pgtest.NewDB(t).Connect(t)
	for name, change := range renumberings() {
		table, row := change.apply(t, conn)
		check := func(state progress.State) *cursor.Reset {
			row.State = state
			_, reset, err := row.Check(t.Context(), conn, table)
			if err != nil {
				t.Fatal(err)
			}
			if reset != nil {
				reset.Reason = ""
			}
			return reset
		}
		xid := row.State.Verified.Next
		for writer, horizon := range map[string]cursor.Horizon{
			"began after": row.State.Verified,
			"was open at": {Oldest: xid, Next: xid + 1, Open: fmt.Sprintf("{%d}", xid)},
		} {
			if got := check(progress.State{Origin: table.Origin, Verified: horizon}); fmt.Sprint(got) != fmt.Sprint(change.want) {
				t.Errorf("%s, by a writer that %s the last check: got %+v, want %+v", name, writer, got, change.want)
			}
		}
		// By the transaction ids of another server, the change would predate the last check.
		if got := check(progress.State{Verified: cursor.Horizon{Oldest: xid + 1, Next: xid + 1}}); (got == nil) != (change.want == nil) {
			t.Errorf("%s, after a restore: got %+v, want %+v", name, got, change.want)
		}
	}
}

// queryCountdown fails one query: the one that brings it to zero.
type queryCountdown struct{ left int }

func (c *queryCountdown) TraceQueryStart(ctx context.Context, _ *pgx.Conn, _ pgx.TraceQueryStartData) context.Context {
	if c.left--; c.left != 0 {
		return ctx
	}
	canceled, cancel := context.WithCancel(ctx)
	cancel()
	return canceled
}

func (*queryCountdown) TraceQueryEnd(context.Context, *pgx.Conn, pgx.TraceQueryEndData) {}

// verify uses a connection of its own, because a canceled query may close it.
func (c *queryCountdown) verify(t *testing.T, config *pgx.ConnConfig, table uint32) (reason string, _ error) {
	t.Helper()
	config.Tracer = c
	conn, err := pgx.ConnectConfig(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close(t.Context()) //nolint:errcheck // it only reads
	return store.Verify(t.Context(), conn, table)
}

func TestProgressIsNotTrustedAfterAFailedQuery(t *testing.T) {
	t.Parallel()
	l := newLeader(t)
	for _, name := range []string{"new rows", "equal rows after a restart"} {
		change := renumberings()[name]
		_, row := change.apply(t, l.conn)
		if change.want == nil { // in the other case, the head's query would report the closed connection of an ignored failure
			row.State.Head = cursor.Head{Position: row.Done, Seen: row.State.Verified}
		}
		state, err := row.State.Encode(row.Anchor)
		if err != nil {
			t.Fatal(err)
		}
		l.db.Exec(t, `UPDATE outbox_relay SET outbox = 'events', state = $1 WHERE name = 'relay'`, string(state))
		for query := 1; ; query++ {
			queries := &queryCountdown{left: query}
			reason, err := queries.verify(t, l.conn.Config(), row.OID)
			if queries.left > 0 {
				if err != nil || (reason == "") != (change.want == nil) {
					t.Errorf("%s: without a failure, got %q, %v", name, reason, err)
				}
				break
			}
			if err == nil {
				t.Errorf("%s: the failure of query %d was ignored", name, query)
			}
		}
	}
}

// The pruner would take such a row for a delivered one. An observation examines the positions above 20,000. The skipped
// range lets one step of the descent examine all the others.
func TestProgressIsNotTrustedIfAPositionFarBelowADeletedAnchorIsReused(t *testing.T) {
	t.Parallel()
	const done = 30_000
	l := newLeader(t)
	for position, reused := range map[int]bool{19_001: true, 20_000: true, 20_001: true, done + 1: false} {
		change := renumbering{sql: continueAfter(position-1) + insertEvents("new", 1) + continueAfter(done+1)}
		_, row := change.apply(t, l.conn)
		state, err := row.State.Encode(&cursor.Anchor{Position: done, Rows: 1})
		if err != nil {
			t.Fatal(err)
		}
		l.db.Exec(t, `UPDATE outbox_relay SET outbox = 'events', done = $1, skipped = '{[11,19000]}', state = $2 WHERE name = 'relay'`, done, string(state))
		if reason, err := store.Verify(t.Context(), l.conn, row.OID); err != nil || (reason != "") != reused {
			t.Errorf("with a new row at position %d: got %q, %v", position, reason, err)
		}
	}
}
