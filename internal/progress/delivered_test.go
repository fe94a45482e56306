package progress_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/internal/progress/cursor"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

var store = progress.Store{Table: dbstate.Name{Schema: "public", Table: "outbox_relay"}, Relay: "relay", Position: "position"}

// newDB has a progress table without the optional columns, and a partitioned outbox whose
// columns have the same names as some of them.
func newDB(t *testing.T) *pgtest.DB {
	t.Helper()
	db := pgtest.NewDB(t)
	db.Exec(t, fmt.Sprintf(`CREATE TABLE outbox_relay (name text, outbox regclass, mode text DEFAULT 'polling', fresh bool DEFAULT false,
			owner text, version int8 DEFAULT 0, lease_until timestamptz DEFAULT '-infinity', done int8 DEFAULT 0,
			gap_lo int8[] DEFAULT '{}', gap_hi int8[] DEFAULT '{}', filter_until pg_lsn);
		CREATE TABLE outbox (position bigserial, state text, skipped bool, done bool) PARTITION BY RANGE (position);
		CREATE TABLE outbox_all PARTITION OF outbox DEFAULT;
		CREATE TABLE other ();
		INSERT INTO outbox (state) SELECT 'new' FROM generate_series(1, %d);
		INSERT INTO outbox_relay (name, outbox, done) VALUES ('relay', 'outbox', 0), ('relay', 'other', 99), ('another', 'outbox', 99)`, maxPosition))
	return db
}

const mine = ` WHERE name = 'relay' AND outbox = 'outbox'::regclass`

func positions(t *testing.T, conn *pgx.Conn, condition string) (found []int64) {
	t.Helper()
	if err := conn.QueryRow(t.Context(), `SELECT array_agg(position ORDER BY position) FROM outbox o WHERE `+condition).Scan(&found); err != nil {
		t.Fatal(err)
	}
	return found
}

const maxPosition = 60

func randomStep(random *rand.Rand, c *cursor.Cursor) {
	switch at := random.Int64N(maxPosition) + 1; random.IntN(16) {
	case 0, 1:
		c.CloseGaps(at, maxPosition)
	case 2:
		c.Advance(at)
	case 3:
		c.Rewind(at)
	case 4:
		c.Vacate(at)
	default:
		c.AddRow(at)
	}
}

func TestSQLAgreesWithCursor(t *testing.T) {
	t.Parallel()
	db := newDB(t)
	conn := db.Connect(t)
	random := rand.New(rand.NewPCG(3, 4))
	for round := range 12 {
		var c cursor.Cursor
		for range 30 {
			randomStep(random, &c)
		}
		migrated := round >= 4
		if migrated {
			db.Exec(t, progress.MigrationSQL(store.Table))
			db.Exec(t, fmt.Sprintf(`UPDATE outbox_relay SET skipped = '%s'`+mine, c.Skipped.Multirange()))
		} else {
			c.Skipped = nil
		}
		lo, hi := c.Gaps.Arrays()
		db.Exec(t, fmt.Sprintf(`UPDATE outbox_relay SET done = %d, gap_lo = '%s', gap_hi = '%s'`+mine, c.Done, lo, hi))

		rows, err := store.Load(t.Context(), conn)
		if err != nil {
			t.Fatal(err)
		}
		row := rows[0]
		if row.Migrated != migrated || row.Done != c.Done || !slices.Equal(row.Gaps, c.Gaps) || !slices.Equal(row.Skipped, c.Skipped) {
			t.Fatalf("loaded %+v, want %+v", row, c)
		}
		want := slices.DeleteFunc(positions(t, conn, "true"), func(n int64) bool { return !c.Covers(n) })
		for _, condition := range []string{store.Delivered(), store.Prunable(), "NOT " + store.Undelivered("outbox", row.OID, "position = o.position")} {
			if got := positions(t, conn, condition); !slices.Equal(got, want) {
				t.Fatalf("got %v, want %v for %s", got, want, condition)
			}
		}
		if reason, err := store.Verify(t.Context(), conn, row.OID); reason != "" || err != nil {
			t.Fatalf("Verify: %q, %v", reason, err)
		}
	}
}

func TestConditionsFollowModeAndAnchor(t *testing.T) {
	t.Parallel()
	db := newDB(t)
	db.Exec(t, progress.MigrationSQL(store.Table))
	conn := db.Connect(t)
	for _, step := range []struct {
		set                           string
		delivered, prunable, promised int
	}{
		{`done = 10, state = '{"anchor": {"position": 9}}'`, 10, 10, 0},
		{`start_position = 5`, 10, 10, maxPosition - 5},
		{`mode = 'replication'`, maxPosition, maxPosition, 0},
		{`checkpoint_at = now()`, 10, 8, maxPosition - 5},
		{`gap_lo = '{4}', gap_hi = '{4}'`, 9, 3, maxPosition - 5},
		{`lease_until = 'infinity'`, 0, 0, maxPosition - 5},
	} {
		db.Exec(t, `UPDATE outbox_relay SET `+step.set+mine)
		got := []int{len(positions(t, conn, store.Delivered())), len(positions(t, conn, store.Prunable())), len(positions(t, conn, store.Promised()))}
		if want := []int{step.delivered, step.prunable, step.promised}; !slices.Equal(got, want) {
			t.Errorf("after %s: delivered, prunable and promised rows: %v, want %v", step.set, got, want)
		}
	}
}
