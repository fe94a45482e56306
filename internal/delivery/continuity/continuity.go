// Package continuity records in the progress table how far a relay may have confirmed its
// replication slot.
//
// PostgreSQL gives a slot no identity. But the relay stores a limit before it confirms up to it,
// so a slot beyond the limit was recreated, advanced or read by another program.
//
// The limit is the highest slot_seen among the relay's rows. It counts only while their owner
// ends in the server's history. Older releases confirm without a limit, and overwrite the owner.
package continuity

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/pgsession"
	"github.com/outbox-relay/outbox-relay/replication"
)

// RowName is the name of the progress row of a relay whose outboxes have no position column.
// No slot can have that name.
func RowName(slot string) string { return slot + ":slot" }

// Store locates the record of one slot.
type Store struct {
	Table replication.Name // progress.table
	Slot  string
}

// History identifies a server's WAL.
type History struct {
	SystemID string
	Timeline int32
}

// HistoryOf returns the history that a position belongs to.
func HistoryOf(p replication.Position) History { return History{p.SystemID, p.Timeline} }

const historyMarker = " streaming from "

// Owner returns the owner of the rows of a relay that keeps a limit.
func Owner(process string, h History) string {
	return fmt.Sprintf("%s%s%s %d", process, historyMarker, h.SystemID, h.Timeline)
}

// KeepsLimit reports whether a row's owner was made by Owner.
func KeepsLimit(owner string) bool { return strings.Contains(owner, historyMarker) }

func parseHistory(owner string) (h History) {
	if _, text, found := strings.Cut(owner, historyMarker); found {
		fmt.Sscan(text, &h.SystemID, &h.Timeline) //nolint:errcheck // the zero value means unknown
	}
	return h
}

// Record is what the progress table says about a slot. The zero value says nothing.
type Record struct {
	// Writable reports that there is a row, and that this connection can update it.
	Writable bool
	// FirstStart reports that the setup created the row before there was any slot.
	FirstStart bool
	// SnapshotUnfinished reports that a snapshot has begun and is not acknowledged.
	SnapshotUnfinished bool
	// Checkpointed reports that slot recovery has a position to start from.
	Checkpointed bool
	// Limit is the position beyond which no relay has confirmed the slot, or 0 if that is unknown.
	Limit pglogrepl.LSN

	history History
	// replayEnd is where this server stopped replaying WAL, if a relay was running at that point.
	replayEnd pglogrepl.LSN
}

// Beyond reports whether a slot that is confirmed to a position is beyond the limit.
func (r Record) Beyond(confirmed pglogrepl.LSN) bool { return r.Limit != 0 && confirmed > r.Limit }

// Exceeded reports whether a slot that is confirmed to a position has skipped WAL that no relay read.
func (r Record) Exceeded(confirmed pglogrepl.LSN, now History) bool {
	switch {
	case r.Limit == 0:
		return false
	case r.history.SystemID != "" && r.history.SystemID != now.SystemID:
		return true
	case r.history.Timeline != now.Timeline && confirmed <= r.replayEnd:
		// A slot reaches a standby separately from the WAL, so it can be ahead of the last
		// limit that was replicated before the promotion.
		return false
	}
	return confirmed > r.Limit
}

// rowsSQL selects the rows that hold the record.
func (s Store) rowsSQL() string {
	return "name IN (" + replication.Literal(s.Slot) + ", " + replication.Literal(RowName(s.Slot)) + ") AND mode = 'replication'"
}

// The catalog can be read without any privilege on the schema.
const accessSQL = `SELECT coalesce(bool_or(has_schema_privilege(n.oid, 'USAGE') AND has_table_privilege(c.oid, 'SELECT') AND NOT row_security_active(c.oid)), false),
		coalesce(bool_or(has_table_privilege(c.oid, 'UPDATE')), false) AND NOT current_setting('transaction_read_only')::bool
	FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace
		JOIN pg_catalog.pg_attribute a ON a.attrelid = c.oid AND a.attname = 'slot_seen'
	WHERE n.nspname = $1 AND c.relname = $2`

// runningWithin is how recently a relay must have written its limit to count as running.
const runningWithin = 30 * time.Second

// Load reads the record. To compare it with a slot, read the slot first.
func (s Store) Load(ctx context.Context, conn *pgx.Conn) (r Record, err error) {
	var readable, writable bool
	if err := conn.QueryRow(ctx, accessSQL, s.Table.Schema, s.Table.Table).Scan(&readable, &writable); err != nil {
		return Record{}, fmt.Errorf("look up %s: %w", s.Table, err)
	}
	if !readable {
		return Record{}, nil
	}
	var owner string
	// A row without an owner may come from polling, which had created the slot by filter_until.
	err = briefly.Run(ctx, conn, func(ctx context.Context) error {
		return conn.QueryRow(ctx, `SELECT count(*) > 0, coalesce(bool_and(fresh AND name <> $1), false), coalesce(bool_or(state -> 'snapshot_unfinished' = 'true'), false),
				coalesce(bool_or(NOT fresh AND start_position IS NOT NULL), false),
				coalesce(CASE WHEN bool_and(strpos(owner, $2) > 0) IS NOT false THEN max(CASE WHEN owner IS NULL THEN filter_until ELSE slot_seen END) END, '0/0')::text,
				coalesce(max(owner), ''),
				coalesce(CASE WHEN max(lease_until) + $3::interval > pg_last_xact_replay_timestamp() THEN pg_last_wal_replay_lsn() END, '0/0')::text
			FROM `+s.Table.SQL()+` WHERE `+s.rowsSQL(), s.Slot, historyMarker, runningWithin).
			Scan(&r.Writable, &r.FirstStart, &r.SnapshotUnfinished, &r.Checkpointed, &r.Limit, &owner, &r.replayEnd)
	})
	if err != nil {
		return Record{}, fmt.Errorf("read %s: %w", s.Table, err)
	}
	r.Writable, r.history = r.Writable && writable, parseHistory(owner)
	return r, nil
}

// LockTimeoutSQL keeps a transaction from waiting behind DDL on the progress table or an outbox.
const LockTimeoutSQL = `SET LOCAL lock_timeout = '2s'`

var briefly = pgsession.Tx{LockTimeout: 2 * time.Second}
