package dbstate

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/postgres/sqlstate"
)

// A managed service may reject any of PostgreSQL's WAL, slot and control functions, and its error need not name the
// function. Some of them are called only during a recovery, which is too late to find out.

// Function is a call that changes nothing. PostgreSQL checks the privilege for a function with a NULL argument, but does not run it.
type Function struct {
	name      string
	arguments string
	purpose   string
	primary   bool // it fails on a standby
	nonStrict bool // it would run with a NULL argument, and fail
}

const (
	noSlot     = "(SELECT NULL::name)"
	noSnapshot = "(SELECT NULL::pg_snapshot)"

	findDeletedRows = "search the slot for deleted rows before a recovery"
)

// The functions of each task.
var (
	// CommonFunctions has no WAL function, because Aurora rejects those unless logical replication is enabled.
	CommonFunctions = []Function{
		{name: "pg_is_in_recovery", purpose: "tell a standby from the primary"},
		{name: "pg_control_system", purpose: "identify the server"},
		{name: "pg_current_snapshot", purpose: "find out which transactions have ended"},
		{name: "pg_snapshot_xmin", arguments: noSnapshot, purpose: "find out which transactions have ended"},
		{name: "pg_snapshot_xmax", arguments: noSnapshot, purpose: "find out which transactions have ended"},
		{name: "pg_snapshot_xip", arguments: noSnapshot, purpose: "find out which transactions have ended"},
		{name: "pg_sequence_last_value", arguments: "(SELECT NULL::regclass)", purpose: "read the sequence of an outbox"},
	}
	// StreamFunctions are needed in replication mode.
	StreamFunctions = []Function{
		{name: "pg_postmaster_start_time", purpose: "notice a restart or a failover"},
		{name: "pg_current_wal_lsn", purpose: "check the slot and measure its lag", primary: true},
		{name: "pg_current_wal_insert_lsn", purpose: "store the progress", primary: true},
		{name: "pg_copy_logical_replication_slot", arguments: noSlot + ", " + noSlot, purpose: "create a slot for a snapshot"},
		{name: "pg_replication_slot_advance", arguments: noSlot + ", NULL", purpose: "avoid duplicates after a failed stream"},
		{name: "pg_drop_replication_slot", arguments: noSlot, purpose: "replace a slot, finish a snapshot or switch to polling"},
	}
	// CheckpointFunctions are needed for slot recovery.
	CheckpointFunctions = []Function{
		{name: "pg_current_xact_id", purpose: "store the checkpoint", primary: true},
		{name: "pg_copy_logical_replication_slot", arguments: noSlot + ", " + noSlot + ", true", purpose: findDeletedRows},
		{name: "pg_logical_slot_get_binary_changes", arguments: noSlot + ", NULL, NULL", purpose: findDeletedRows, nonStrict: true},
	}
	// PassFunctions are those that the pruner calls only in a pass, and not in its check.
	PassFunctions = []Function{
		{name: "pg_current_xact_id", purpose: "prove which rows were delivered", primary: true},
		{name: "pg_current_snapshot", purpose: "find out which transactions have ended"},
		{name: "pg_snapshot_xmin", arguments: noSnapshot, purpose: "find out which transactions have ended"},
	}
)

func (f Function) sql() string {
	call := "pg_catalog." + f.name + "(" + f.arguments + ")"
	if f.nonStrict { // the executor checks the privilege before it finds that no row is wanted
		call = "(SELECT FROM " + call + " LIMIT 0) unexecuted"
	}
	return "(SELECT count(*) FROM " + call + ")"
}

// RejectedFunctions returns an error for each function that the server rejects. It takes one round trip
// if there is none, and must not run in a transaction.
func RejectedFunctions(ctx context.Context, conn *pgx.Conn, functions []Function) (rejected []error) {
	if conn.PgConn().ParameterStatus("in_hot_standby") == "on" {
		functions = slices.DeleteFunc(slices.Clone(functions), func(f Function) bool { return f.primary })
	}
	var calls []string
	for _, f := range functions {
		calls = append(calls, f.sql())
	}
	if _, err := conn.Exec(ctx, "SELECT "+strings.Join(calls, ", ")); err == nil {
		return nil
	}
	for _, f := range functions {
		switch _, err := conn.Exec(ctx, "SELECT "+f.sql()); {
		case sqlstate.IsUnavailableFunction(err):
			rejected = append(rejected, fmt.Errorf("the server rejects %s(), which is needed to %s: %w", f.name, f.purpose, err))
		case err != nil:
			if rejected = append(rejected, fmt.Errorf("cannot call %s(): %w", f.name, err)); conn.IsClosed() {
				return rejected
			}
		}
	}
	return rejected
}
