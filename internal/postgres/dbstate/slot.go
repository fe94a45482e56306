package dbstate

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
)

// Slot is a row of pg_replication_slots. Columns that the server's version does not
// have stay zero.
type Slot struct {
	Plugin             string `json:"plugin"`
	Type               string `json:"slot_type"`
	Database           string `json:"database"`
	Temporary          bool   `json:"temporary"`
	TwoPhase           bool   `json:"two_phase"`
	Active             bool   `json:"active"`
	ActivePID          int32  `json:"active_pid"`
	RestartLSN         LSN    `json:"restart_lsn"`
	ConfirmedFlushLSN  LSN    `json:"confirmed_flush_lsn"`
	WALStatus          string `json:"wal_status"`
	SafeWALSize        *int64 `json:"safe_wal_size"`       // bytes; nil is unlimited
	InvalidationReason string `json:"invalidation_reason"` // 17 and later
	Conflicting        bool   `json:"conflicting"`         // 16 and later
	Failover           bool   `json:"failover"`            // 17 and later
	Synced             bool   `json:"synced"`              // 17 and later: a standby's copy

	Holder  string `json:"-"` // application_name of ActivePID
	XminAge int64  `json:"-"` // age of catalog_xmin in transactions

	// SenderIdle reports that the slot's walsender has sent everything, and waits for more WAL. It is false if the
	// role may not see that process.
	SenderIdle bool `json:"-"`
}

// LSN reads PostgreSQL's X/X notation, or null as zero.
type LSN pglogrepl.LSN

// UnmarshalText implements encoding.TextUnmarshaler.
func (l *LSN) UnmarshalText(text []byte) error {
	lsn, err := pglogrepl.ParseLSN(string(text))
	*l = LSN(lsn)
	return err
}

// Lost reports that the server no longer has the WAL this slot needs, and why.
func (s *Slot) Lost() (reason string, lost bool) {
	switch {
	case s == nil:
		return "", false
	case s.InvalidationReason != "":
		return s.InvalidationReason, true
	case s.WALStatus == "lost":
		return "wal_status is lost", true
	case s.Conflicting:
		return "conflicting with recovery", true
	}
	return "", false
}

// Ahead reports that the slot is confirmed beyond the end of the WAL, so that it would skip events.
// PostgreSQL stores any position that a client confirms.
func (s *Slot) Ahead(end pglogrepl.LSN) bool { return pglogrepl.LSN(s.ConfirmedFlushLSN) > end }

// OtherPluginAdvice is for a connector whose slot the relay cannot take over. A new slot has only the events that are
// committed after its creation, so the two must overlap.
const OtherPluginAdvice = "To replace a Debezium connector, create the new slot while the connector still runs, " +
	"or the events in between are lost; see docs/migrating-from-debezium.md#a-connector-that-uses-decoderbufs"

// RenameRecipe has the steps that change slot.name without skipping events.
const RenameRecipe = "docs/recipes.md#renaming-a-relay"

// Mismatch returns why no relay of this database can have read from the slot, with a reason for metrics, or nil.
func (s *Slot) Mismatch(name, database string) (reason string, err error) {
	another := "; choose another with " + repair.Option("slot.name")
	switch {
	case s.Type != "logical":
		return "slot_type", fmt.Errorf("replication slot %q is %s, not logical%s", name, s.Type, another)
	case s.Database != database:
		return "slot_database", fmt.Errorf("replication slot %q belongs to database %q, not %q%s: "+
			"slot names are unique across all databases of a server. If this relay is already set up, follow %s",
			name, s.Database, database, another, RenameRecipe)
	case s.Plugin != "pgoutput" && s.ConfirmedFlushLSN != 0: // one that is being created has none yet
		return "slot_plugin", fmt.Errorf("replication slot %q uses output plugin %q, not pgoutput%s. %s", name, s.Plugin, another, OtherPluginAdvice)
	}
	return "", nil
}

// SlotState is whether a slot can be resumed.
type SlotState string

// The states.
const (
	SlotMissing SlotState = "missing" // from this database
	SlotUsable  SlotState = "usable"
	SlotLost    SlotState = "lost" // invalidated, or ahead of the WAL
)

// State judges a slot, which may be nil. end must have been read after the slot.
func (s *Slot) State(database string, end pglogrepl.LSN) SlotState {
	_, lost := s.Lost()
	switch {
	case s == nil || s.Database != database:
		return SlotMissing
	case lost || s.Ahead(end):
		return SlotLost
	}
	return SlotUsable
}

const (
	// WALEndSQL is where the server's WAL ends, or how far a standby has replayed it.
	// Polling must not evaluate it: Aurora rejects the WAL functions unless logical replication is enabled.
	WALEndSQL = `(CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_lsn() END)`

	// SlotInvalidatedSQL is Slot.Lost for statements that must decide on the server, also in polling mode.
	// s is a row of pg_replication_slots.
	SlotInvalidatedSQL = `coalesce(s.wal_status = 'lost' OR to_jsonb(s) ->> 'invalidation_reason' IS NOT NULL OR to_jsonb(s) ->> 'conflicting' = 'true', false)`

	// SlotLostSQL is SlotLost in the same way. It needs the WAL functions.
	SlotLostSQL = `(` + SlotInvalidatedSQL + ` OR coalesce(s.confirmed_flush_lsn > ` + WALEndSQL + `, false))`
)

// ReadSlots returns those of the named slots that exist in any database. It needs no privilege and calls no WAL function.
// The rows travel as JSON, so that one query serves servers with and without the newer columns.
func ReadSlots(ctx context.Context, conn *pgx.Conn, names ...string) (map[string]*Slot, error) {
	slots := map[string]*Slot{}
	var name string
	var row []byte
	var s Slot
	err := On(conn)(ctx, []any{&name, &row, &s.Holder, &s.XminAge, &s.SenderIdle}, func() error {
		slots[name] = new(s)
		return json.Unmarshal(row, slots[name])
	}, `SELECT s.slot_name::text, to_jsonb(s)::text, coalesce(a.application_name, ''),
			coalesce(age(s.catalog_xmin), 0)::int8, coalesce(lower(a.wait_event) = 'walsenderwaitforwal', false)
		FROM pg_catalog.pg_replication_slots s LEFT JOIN pg_catalog.pg_stat_activity a ON a.pid = s.active_pid
		WHERE s.slot_name = ANY ($1::text[])`, names)
	if err != nil {
		return nil, fmt.Errorf("look up replication slot %q: %w", names[0], err)
	}
	return slots, nil
}

// SlotStatus is a slot with its state.
type SlotStatus struct {
	*Slot         // nil if no database has it
	State         SlotState
	Conflict      error // see Slot.Mismatch
	RetainedBytes int64
}

// ReadSlot reads and judges one slot. It calls a WAL function only if this database has the slot.
func ReadSlot(ctx context.Context, conn *pgx.Conn, name string) (SlotStatus, error) {
	status := SlotStatus{State: SlotMissing}
	var database string
	var exists bool
	err := conn.QueryRow(ctx, `SELECT current_database()::text, EXISTS (SELECT FROM pg_catalog.pg_replication_slots WHERE slot_name = $1)`, name).
		Scan(&database, &exists)
	if err != nil {
		return status, fmt.Errorf("look up replication slot %q: %w", name, err)
	}
	if !exists {
		return status, nil
	}
	slots, err := ReadSlots(ctx, conn, name)
	if status.Slot = slots[name]; status.Slot == nil {
		return status, err
	}
	if _, status.Conflict = status.Mismatch(name, database); status.Database != database {
		return status, nil
	}
	end, err := WALEnd(ctx, conn)
	if err != nil {
		return status, err
	}
	status.State = status.Slot.State(database, end)
	if from := pglogrepl.LSN(status.RestartLSN); from != 0 && from < end {
		status.RetainedBytes = int64(end - from)
	}
	return status, nil
}

// WALEnd evaluates WALEndSQL.
func WALEnd(ctx context.Context, conn *pgx.Conn) (pglogrepl.LSN, error) {
	var end string
	if err := conn.QueryRow(ctx, "SELECT "+WALEndSQL+"::text").Scan(&end); err != nil {
		return 0, fmt.Errorf("query the current WAL position: %w", err)
	}
	return pglogrepl.ParseLSN(end)
}

// History identifies a server's WAL.
type History struct {
	SystemID string
	Timeline int32
}
