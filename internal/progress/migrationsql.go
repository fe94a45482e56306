package progress

import (
	"encoding/json"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
)

// Migration has the names with which a migration is printed. See migrated.go.
type Migration struct {
	Slot        string `json:"slot"`
	Publication string `json:"publication"`
	// OnlyRow means that the migration adds the relay's first row and no other, so its statements need not look for any.
	OnlyRow bool `json:"-"`
}

// RelayName is the column or variable that has the value of RelayNameSQL in the statements of a migration.
const RelayName = "relay_name"

// LooksUpName reports whether a script must define RelayName.
func (s Store) LooksUpName() bool { return s.Migration != nil && !s.Migration.OnlyRow }

// NameSQL returns an expression for the relay's name in a script.
func (s Store) NameSQL() string {
	if s.LooksUpName() {
		return RelayName
	}
	return pgsession.Literal(s.Relay)
}

// RelayNameSQL returns an expression for the name that the relay has in the database in which a migration runs.
func (s Store) RelayNameSQL() string {
	printed := pgsession.Literal(s.Relay)
	return "coalesce((SELECT DISTINCT " + relaySQL + " FROM " + s.Table.SQL() + " WHERE " + printedSlotSQL + " = " + printed + "), " + printed + ")"
}

// fromRelaySQL defines NameSQL for a plain statement.
func (s Store) fromRelaySQL() string {
	if !s.LooksUpName() {
		return ""
	}
	return "\n    FROM " + s.RelayNameSQL() + " " + RelayName
}

// firstState is the column state of a new row.
type firstState struct {
	Recover   bool       `json:"recover,omitempty"`
	SkipsRows bool       `json:"skips_rows,omitempty"`
	Migration *Migration `json:"migration,omitempty"`
}

func (s Store) firstStateSQL(state firstState) string {
	state.Migration = s.Migration
	if state == (firstState{}) {
		return "NULL::jsonb"
	}
	encoded, _ := json.Marshal(state) //nolint:errchkjson // it has only strings and Booleans
	return pgsession.Literal(string(encoded)) + "::jsonb"
}

const addFirstRowSQL = `WITH evidence AS (
    SELECT $columns$first AS first_start$from)
INSERT INTO $progress (name, outbox, done, start_position, state, mode)
    SELECT $name, $table, $done, CASE WHEN first_start THEN $done END,
        $state,
        $mode
    FROM evidence$sequence
    WHERE NOT EXISTS (SELECT FROM $progress WHERE name = $name AND NOT fresh)
    ON CONFLICT DO NOTHING`

// AddFirstRowSQL is AddRowSQL for a migration that sets up a relay. It starts after the last position of a sequence, or at 0 if
// sequence is "". If the relay has run, the statement adds no row, because the table's existing rows then need a decision.
func (s Store) AddFirstRowSQL(table dbstate.Name, sequence, first string) string {
	done, columns, mode := "0", "", s.defaultModeSQL("first_start")
	if sequence != "" {
		done, sequence = "last_value - (NOT is_called)::int", ", "+sequence
	}
	if s.LooksUpName() {
		columns = RelayName + ", "
	}
	if s.LooksUpName() || !s.Recover {
		mode = s.script(currentModeSQL, "$default_mode", mode)
	}
	return s.script(addFirstRowSQL, "$table", pgsession.Literal(table.SQL()), "$done", done, "$sequence", sequence,
		"$first", first, "$columns", columns, "$mode", mode)
}

// AwaitsFirstStartSQL returns Registration.AwaitsFirstStart for all of the relay's rows, as an expression. It is NULL if there are none.
func (s Store) AwaitsFirstStartSQL() string {
	return s.script(`(SELECT bool_and(fresh AND (name <> $name OR (mode = 'polling' AND start_position IS NOT NULL)))
            FROM $progress WHERE ` + relaySQL + ` = $name)`)
}
