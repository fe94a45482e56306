package progress

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5"
)

// A slot lacks the rows that a table had before it was published, and a relay has passed those that it had before it was
// listed. So a stream sends a table's events only once that table is accepted: its existing rows were sent or will be, the
// slot holds them all, or the operator has chosen to skip them.
//
// A table with its own progress needs no other record. The key tables, in one of the relay's rows, lists the OIDs of the others.

// AcceptedTables is the part of a SlotRecord that says which tables are accepted.
type AcceptedTables struct {
	// Known is false if the slot's last stream has not listed its tables. See Presumes.
	Known bool
	// Listed is the content of the key tables, or nil if no row has that key.
	Listed []uint32

	started      []uint32 // their progress rows have been used
	fresh        []uint32 // theirs have not
	unread       []uint32 // a setup has added them; see State.JoinedEarly and MarkUnreadSQL
	checkpointed bool
}

// acceptedTablesSQL aggregates the rows of a SlotRecord into Listed, started, fresh and unread. A fresh row counts in either
// mode, because a switch can overtake the setup, which Tidy then makes up for.
const acceptedTablesSQL = `translate(max(state ->> 'tables'), '[]', '{}')::oid[], array_agg(outbox::oid) FILTER (WHERE name = $1 AND NOT fresh),
	ARRAY(SELECT outbox::oid FROM $progress WHERE name = $1 AND fresh),
	ARRAY(SELECT outbox::oid FROM $progress WHERE name = $1 AND fresh AND state -> 'joined_early' IS NOT NULL
		UNION SELECT jsonb_array_elements_text(state -> 'unread')::oid FROM $progress WHERE name IN ($1, $3))`

// complete derives the rest from the record. The list belongs to the slot whose limit is stored. A limit that no
// stream has stored is that of a switch from polling, which has sent only the tables that have progress rows.
func (a *AcceptedTables) complete(r *SlotRecord) {
	current := a.Listed != nil && strings.HasSuffix(r.owner, listsTables)
	a.Known = r.Limit != 0 && (current || r.history.SystemID == "")
	a.checkpointed = r.Checkpointed
	for _, tables := range [][]uint32{a.Listed, a.started, a.fresh, a.unread} {
		slices.Sort(tables)
	}
}

// Has reports whether a table is accepted. polls says that slot recovery is on, or that the relay is switching to polling.
func (a *AcceptedTables) Has(table uint32, polls bool) bool {
	return (a.Known && contains(a.Listed, table)) || a.ByProgress(table, polls)
}

// Presumes reports whether a table is accepted together with a slot whose last stream has not listed its tables, such as a
// connector's. That is so unless a setup has added the table, whose older rows the slot's reader may never have seen.
func (a *AcceptedTables) Presumes(table uint32) bool {
	return !a.Known && (!contains(a.unread, table) || contains(a.Listed, table))
}

// ByProgress reports whether a table is accepted even if it is not listed. Polling sends a table that has just
// been set up from its first row, but a relay's first checkpoint takes the existing rows on trust.
func (a *AcceptedTables) ByProgress(table uint32, polls bool) bool {
	return contains(a.started, table) || (polls && a.checkpointed && contains(a.fresh, table))
}

// IsFresh reports whether a table has a progress row that no relay has used.
func (a *AcceptedTables) IsFresh(table uint32) bool { return contains(a.fresh, table) }

func contains(sorted []uint32, table uint32) bool {
	_, found := slices.BinarySearch(sorted, table)
	return found
}

// ListTables replaces AcceptedTables.Listed.
func (s Store) ListTables(ctx context.Context, conn *pgx.Conn, tables []uint32) error {
	return s.exec(ctx, conn, localCommitSQL+`UPDATE `+s.Table.SQL()+` SET `+s.listTablesSQL(tables)+
		` WHERE `+s.slotRowsSQL()+` AND (state -> 'tables' IS NOT NULL OR `+s.holdsListSQL()+`)`)
}

// listTablesSQL is the assignment that puts the list into one row, and removes it from the others.
func (s Store) listTablesSQL(tables []uint32) string {
	oids := make([]string, len(tables))
	for i, oid := range tables {
		oids[i] = strconv.FormatUint(uint64(oid), 10)
	}
	return `state = CASE WHEN ` + s.holdsListSQL() + ` THEN coalesce(state, '{}') || '{"tables": [` + strings.Join(oids, ",") + `]}'
		ELSE state - 'tables' END`
}

func (s Store) holdsListSQL() string {
	return `(name, outbox) = (SELECT name, outbox FROM ` + s.Table.SQL() + ` WHERE ` + s.slotRowsSQL() + ` ORDER BY name DESC, outbox LIMIT 1)`
}

// forgetTables is for a recovery that replaces the slot. Polling does not send the listed tables, so the new slot lacks their rows.
func (s Store) forgetTables(ctx context.Context, conn *pgx.Conn) error {
	_, err := conn.Exec(ctx, s.fill(`UPDATE $progress SET state = state || '{"tables": []}' WHERE name IN ($1, $2) AND state -> 'tables' <> '[]'`),
		s.Relay, SlotRowName(s.Relay))
	if err != nil {
		return fmt.Errorf("update %s: %w", s.Table, err)
	}
	return nil
}

// MarkUnreadSQL returns the statement for a setup that publishes a table, whose existing rows no reader of the slot can have sent.
// It marks the slot's row and the table's own, whichever exist.
func (s Store) MarkUnreadSQL(table uint32) string {
	return s.script(`UPDATE $progress SET state = jsonb_set(coalesce(state, '{}'), '{unread}', coalesce(state -> 'unread', '[]') || '$table')
    WHERE `+s.slotRowsSQL()+` AND (name <> $name OR outbox = $table)`, "$table", strconv.FormatUint(uint64(table), 10))
}

// HasRunSQL returns a condition for scripts: the relay has stored progress, or is about to.
func (s Store) HasRunSQL() string { return s.script(hasRunSQL) }

// AcceptedSQL returns a condition for scripts: the relay has accepted a table that has no progress row.
func (s Store) AcceptedSQL(table string) string {
	return s.script(`EXISTS (SELECT FROM $progress WHERE split_part(name, ':', 1) = $name AND state -> 'tables' @> to_jsonb($table::oid::int8))`,
		"$table", table)
}

// StreamsSQL returns a condition for scripts: the relay streams, so that AddRowSQL starts a table before its first position.
func (s Store) StreamsSQL() string {
	return s.script(`EXISTS (SELECT FROM $progress WHERE name = $name AND mode = 'replication')`)
}
