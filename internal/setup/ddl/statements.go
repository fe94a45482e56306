package ddl

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/replication"
)

// LaterProgressColumns are missing from a progress table that an earlier release created.
var LaterProgressColumns = []string{"start_position", "checkpoint_at", "slot_seen", "doubt", "state", "skipped"}

// CreateProgress returns the statement that creates the progress table, without its comments.
func (s *Setup) CreateProgress() string {
	var lines []string
	for line := range strings.Lines(progress.CreateSQL(s.Progress)) {
		code, _, _ := strings.Cut(line, "--")
		if words := strings.Fields(code); len(words) > 0 {
			lines = append(lines, strings.Join(words, " "))
		}
	}
	last := len(lines) - 1
	return lines[0] + "\n    " + wrap(lines[1:last], " ", "    ") + "\n" + strings.TrimSuffix(lines[last], ";")
}

// Layout names the columns of a new outbox. An empty name is the default.
type Layout struct {
	ID            string
	AggregateType string
	AggregateID   string
	Payload       string
	Headers       string
}

// DefaultHeaders is the column that package outbox writes an event's headers to.
const DefaultHeaders = "headers"

// CreateOutbox returns the statements that create an outbox. PostgreSQL names
// its sequence, unless sequence is set.
func (s *Setup) CreateOutbox(name replication.Name, layout Layout, sequence string) []string {
	type column struct{ name, definition string }
	id, headers := cmp.Or(layout.ID, "id"), cmp.Or(layout.Headers, DefaultHeaders)
	position := "bigint GENERATED ALWAYS AS IDENTITY"
	if sequence != "" {
		position += " (SEQUENCE NAME " + sequence + ")"
	}
	idType := "uuid DEFAULT gen_random_uuid()"
	if id == s.Position {
		idType = position
	}
	var names, lines []string
	for _, c := range []column{
		{id, idType + " PRIMARY KEY"},
		{cmp.Or(layout.AggregateType, "aggregatetype"), "varchar(255) NOT NULL"},
		{cmp.Or(layout.AggregateID, "aggregateid"), "varchar(255) NOT NULL"},
		{"type", "varchar(255) NOT NULL"},
		{cmp.Or(layout.Payload, "payload"), "jsonb"},
		{headers, "jsonb CHECK (jsonb_typeof(" + replication.Quote(headers) + ") = 'object')"},
		{"created_at", "timestamptz NOT NULL DEFAULT now()"},
		{s.Position, position},
	} {
		if !slices.Contains(names, c.name) { // one column can have two jobs
			names = append(names, c.name)
			lines = append(lines, fmt.Sprintf("    %-15s %s", replication.Quote(c.name), c.definition))
		}
	}
	statements := []string{"CREATE TABLE " + name.SQL() + " (\n" + strings.Join(lines, ",\n") + "\n)"}
	if id != s.Position {
		statements = append(statements, s.CreateIndex(name, false))
	}
	return statements
}

// CreateIndex returns the statement that indexes the position.
func (s *Setup) CreateIndex(name replication.Name, concurrently bool) string {
	how := ""
	if concurrently {
		how = "CONCURRENTLY "
	}
	return "CREATE INDEX " + how + "ON " + name.SQL() + " (" + replication.Quote(s.Position) + ")"
}

// InsertFirstRow is Track with Start.First for a table that the same transaction created.
func (s *Setup) InsertFirstRow(name replication.Name) string { return s.store().AddEmptyRowSQL(name) }

// SlotRowName names the row that records the slot of a relay whose tables have no position.
func (s *Setup) SlotRowName() string { return progress.SlotRowName(s.Name) }

// InsertSlotRow returns the statement that adds that row. first allows the relay to create the slot once.
func (s *Setup) InsertSlotRow(first bool) string {
	return s.store().AddSlotRowSQL(strconv.FormatBool(first))
}

// GrantSequence returns a grant on the sequence of a column, whatever its name will be.
func GrantSequence(privileges string, name replication.Name, column, role string) string {
	return do(fmt.Sprintf("BEGIN EXECUTE format('GRANT %s ON SEQUENCE %%s TO %%I', pg_get_serial_sequence(%s, %s), %s); END",
		privileges, replication.Literal(name.SQL()), replication.Literal(column), replication.Literal(role)))
}
