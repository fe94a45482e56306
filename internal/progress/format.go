// Package progress owns the progress table: its format, the check that a role can use it, and every
// statement that reads or changes it. The relay, the pruner and the setup all go through it.
//
// The table has one row per relay and outbox table. A row holds a cursor, which says what "delivered" means
// for the outbox's rows, the relay's mode, its lease, and how far its slot may be confirmed. The columns
// that MigrationSQL adds are optional: polling and pruning also work on a table without them.
package progress

import (
	_ "embed"
	"strings"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
)

//go:embed table.sql
var tableSQL string

// CreateSQL returns the statement that creates a progress table unless it exists, with comments.
func CreateSQL(table dbstate.Name) string {
	return strings.Replace(strings.TrimSpace(tableSQL), "$progress", table.SQL(), 1)
}

// MigrationSQL adds the optional columns to a progress table. It is idempotent, and safe
// while relays of any version run.
func MigrationSQL(table dbstate.Name) string {
	return "ALTER TABLE " + table.SQL() +
		" ADD COLUMN IF NOT EXISTS start_position bigint," +
		" ADD COLUMN IF NOT EXISTS checkpoint_at timestamptz," +
		" ADD COLUMN IF NOT EXISTS slot_seen pg_lsn," +
		" ADD COLUMN IF NOT EXISTS doubt text," +
		" ADD COLUMN IF NOT EXISTS state jsonb," +
		" ADD COLUMN IF NOT EXISTS skipped int8multirange"
}

// migratedSQL is true if the table with an OID has all the columns of MigrationSQL.
func migratedSQL(oid string) string {
	return `(SELECT count(*) = 6 FROM pg_catalog.pg_attribute WHERE attrelid = ` + oid + `
            AND attname IN ('start_position', 'checkpoint_at', 'slot_seen', 'doubt', 'state', 'skipped'))`
}

// MigratedSQL returns an SQL condition: the existing table needs no migration.
func MigratedSQL(table dbstate.Name) string {
	return migratedSQL(pgsession.Literal(table.SQL()) + "::regclass")
}

// Mode is how a table is relayed.
type Mode string

// The values of Mode, as the column mode has them.
const (
	NoMode  Mode = "" // there is no row: a relay from the WAL needs none
	Polls   Mode = "polling"
	Streams Mode = "replication"
)

// SlotRowName is the name of the progress row of a relay whose outboxes have no position column.
// No slot can have that name.
func SlotRowName(slot string) string { return slot + ":slot" }
