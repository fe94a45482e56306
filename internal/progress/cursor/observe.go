package cursor

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
)

// Horizon is the snapshot under which a cursor was last found to fit its table. Every row
// that the cursor covers was inserted by a transaction below Next, and every transaction
// below Oldest had ended. Zero means unknown.
type Horizon struct {
	Oldest uint64 `json:"oldest,string"`
	Next   uint64 `json:"next,string"`
	// Open lists transactions below Next that were still running, as a PostgreSQL array of their 32-bit
	// ids. It omits subtransactions, and all but the newest 100. Empty means none or unknown.
	Open string `json:"open,omitempty"`
}

// Observation is a table's state around a cursor, as ObserveSQL returns it.
type Observation struct {
	Last    int64   // one less than the sequence's next value; from ObserveSQL, it can be Unreadable until Check
	Lowest  int64   // lowest position above Cursor.Vacated and up to Ceiling, or 0
	Highest int64   // highest position above Cursor.Done, or 0
	Now     Horizon // the observation's own snapshot
	// Definition changes with the table's identity, its columns and its sequence's options.
	Definition string
	// Rows are the anchor's row and those before it, highest first. If there is none down to Floor, they
	// are rows up to Ceiling, which is where a table that was emptied and renumbered has its new ones.
	Rows []ObservedRow
	// The positions between Ceiling and Floor were not examined, because any number of them may be dead rows.
	Ceiling int64
	Floor   int64
}

// ObservedRow is a row at or below the cursor.
type ObservedRow struct {
	Position int64
	XID      uint32 `json:"xid,string"`
	IsAnchor bool
}

// Depth is the number of rows that an observation examines.
type Depth int

const (
	// Shallow suffices for a table that was observed a moment ago.
	Shallow Depth = 8
	// Deep is for a table that may have been unobserved for a long time.
	Deep Depth = 5000
)

// DefinitionSQL is the expression behind Observation.Definition, for Table.SQL.
const DefinitionSQL = `concat($table_oid::oid,
	ARRAY(SELECT xmin FROM pg_catalog.pg_attribute WHERE attrelid = $table_oid AND attnum > 0 ORDER BY attnum),
	(SELECT xmin FROM pg_catalog.pg_sequence WHERE seqrelid = $sequence_oid))`

// observedPositions bounds the dead index entries of pruned rows that one scan of an observation can meet.
const observedPositions = 10_000

const observeSQL = `SELECT json_build_object(
	'rows', coalesce(
		(SELECT json_agg(r) FROM (SELECT $position AS position, xmin::text AS xid, $match AS isanchor FROM $outbox
			WHERE $position BETWEEN $floor AND $top ORDER BY 1 DESC LIMIT $depth) r),
		(SELECT json_agg(r) FROM (SELECT $position AS position, xmin::text AS xid FROM $outbox
			WHERE $position > $vacated AND $position <= least($ceiling, $floor - 1) ORDER BY 1 DESC LIMIT $depth) r)),
	'lowest', (SELECT $position FROM $outbox WHERE $position > $vacated AND $position <= $ceiling ORDER BY 1 LIMIT 1),
	'ceiling', $ceiling,
	'floor', $floor,
	'highest', (SELECT $position FROM $outbox WHERE $position > $done ORDER BY 1 DESC LIMIT 1),
	'last', ` + lastOrUnreadableSQL + `,
	'now', json_build_object('oldest', pg_snapshot_xmin(pg_current_snapshot())::text, 'next', pg_snapshot_xmax(pg_current_snapshot())::text,
		'open', (SELECT array_agg(id::xid)::text FROM (SELECT id FROM pg_snapshot_xip(pg_current_snapshot()) id ORDER BY id DESC LIMIT 100) running)),
	'definition', ` + DefinitionSQL + `)`

// ObserveSQL returns a query for one JSON value that decodes into an Observation, and its parameters.
// The text does not change as the cursor moves, so the query can be prepared.
func (t *Table) ObserveSQL(c *Cursor, depth Depth) (sql string, params [][]byte) {
	bind := func(value, sqlType string) string {
		params = append(params, []byte(value))
		return "$" + strconv.Itoa(len(params)) + "::" + sqlType
	}
	position := func(n int64) string { return bind(strconv.FormatInt(n, 10), "int8") }
	top := c.top()
	sql = t.SQL(observeSQL,
		"$match", t.matchSQL(c.Anchor, bind),
		"$floor", position(max(1, min(top, c.Vacated()+1), top-observedPositions+1)),
		"$ceiling", position(c.Vacated()+observedPositions),
		"$top", position(top),
		"$depth", strconv.Itoa(int(depth)),
		"$vacated", position(c.Vacated()),
		"$done", position(c.Done))
	return sql, params
}

// top returns the highest position that an observation examines.
func (c *Cursor) top() int64 {
	if c.Anchor != nil {
		return c.Anchor.Position
	}
	return c.Done
}

// Observe runs ObserveSQL.
func (t *Table) Observe(ctx context.Context, conn *pgx.Conn, c *Cursor, depth Depth) (*Observation, error) {
	o := new(Observation)
	sql, params := t.ObserveSQL(c, depth)
	args := []any{pgsession.Mode(conn, sql)}
	for _, p := range params {
		args = append(args, string(p))
	}
	if err := conn.QueryRow(ctx, sql, args...).Scan(o); err != nil {
		return nil, fmt.Errorf("check the positions of %s: %w", t.Name, err)
	}
	return o, t.rereadLast(ctx, conn, &o.Last)
}

// HasAnchor reports whether the anchor's row is still in the table.
func (o *Observation) HasAnchor() bool {
	for _, r := range o.Rows {
		if r.IsAnchor {
			return true
		}
	}
	return false
}

// Vacant returns the argument for c.Vacate. The observation must have been made with c.
func (o *Observation) Vacant(c *Cursor) int64 {
	return min(o.emptyTo(), c.Settled())
}

// emptyTo returns the position up to which the observation has found no row above Cursor.Vacated.
func (o *Observation) emptyTo() int64 {
	if o.Lowest == 0 {
		return o.Ceiling
	}
	return o.Lowest - 1
}

// Unexamined returns the positions after Vacant that may be vacant too. Table.SearchUp can tell.
// The observation must have been made with c.
func (o *Observation) Unexamined(c *Cursor) Range {
	if o.Lowest != 0 {
		return Range{1, 0}
	}
	return Range{max(o.Ceiling, c.Vacated()) + 1, c.Settled()}
}

// Pruned returns the covered positions among and above the observed rows that have lost their
// row. Once they are skipped, a row that reuses one is found however late it commits.
// The observation must have been made with c.
func (o *Observation) Pruned(c *Cursor) (pruned Ranges) {
	hi := c.top()
	rows := slices.DeleteFunc(slices.Clone(o.Rows), func(r ObservedRow) bool { return r.Position < o.Floor })
	for _, r := range rows {
		pruned.Add(c.covered(Range{r.Position + 1, hi})...)
		hi = r.Position - 1
	}
	switch {
	case o.emptyTo() >= hi: // Vacant stops at the first gap
		pruned.Add(c.covered(Range{c.Settled() + 1, hi})...)
	case len(rows) < int(Shallow): // the scan has reached Floor
		pruned.Add(c.covered(Range{o.Floor, hi})...)
	}
	return pruned
}

// widen returns the most recent 64-bit transaction id that ends in xid.
func (o *Observation) widen(xid uint32) uint64 {
	return o.Now.Next - min(uint64(uint32(o.Now.Next)-xid), o.Now.Next)
}

// writtenSince reports whether a transaction is known to have committed after the horizon.
func (o *Observation) writtenSince(xid uint32, h Horizon) bool {
	if h.Next == 0 || o.widen(xid) < h.Oldest {
		return false
	}
	return o.widen(xid) >= h.Next || slices.Contains(strings.Split(strings.Trim(h.Open, "{}"), ","), strconv.FormatUint(uint64(xid), 10))
}

// After returns a horizon above a transaction that has committed.
func (o *Observation) After(xid uint32) Horizon { return Horizon{Next: o.widen(xid) + 1} }
