package ddl

import (
	"fmt"
	"strings"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/internal/progress"
)

// CreateProgress returns the statement that creates the progress table, without its comments.
func (s *Setup) CreateProgress() string {
	var lines []string
	standIn := progress.DefaultProgress // the real name may contain "--" or white space
	for line := range strings.Lines(progress.CreateSQL(standIn)) {
		code, _, _ := strings.Cut(line, "--")
		if words := strings.Fields(code); len(words) > 0 {
			lines = append(lines, strings.Join(words, " "))
		}
	}
	last := len(lines) - 1
	return strings.Replace(lines[0], standIn.SQL(), s.Progress.SQL(), 1) + "\n    " + wrap(lines[1:last], " ", "    ") + "\n" + strings.TrimSuffix(lines[last], ";")
}

// CreateIndex returns the statement that indexes the position.
func (s *Setup) CreateIndex(name dbstate.Name, concurrently bool) string {
	how := ""
	if concurrently {
		how = "CONCURRENTLY "
	}
	return "CREATE INDEX " + how + "ON " + name.SQL() + " (" + pgsession.Quote(s.Position) + ")"
}

// InsertFirstRow is Track with a first start, for a table that the same transaction created.
func (s *Setup) InsertFirstRow(name dbstate.Name) string { return s.store().AddEmptyRowSQL(name) }

// InsertSlotRow returns the statement that adds the row of a relay whose tables have no position.
// If the condition holds, the relay may create the slot once.
func (s *Setup) InsertSlotRow(firstIf string) string { return s.store().AddSlotRowSQL(firstIf) }

// MarkUnread returns the statement that keeps the relay from taking a table's existing rows on trust.
func (s *Setup) MarkUnread(table uint32) string { return s.store().MarkUnreadSQL(table) }

// GrantSequence returns a grant on the sequence of a column, whatever its name will be.
func GrantSequence(privileges string, name dbstate.Name, column, role string) string {
	return do(fmt.Sprintf("BEGIN EXECUTE format('GRANT %s ON SEQUENCE %%s TO %%I', pg_get_serial_sequence(%s, %s), %s); END",
		privileges, pgsession.Literal(name.SQL()), pgsession.Literal(column), pgsession.Literal(role)))
}
