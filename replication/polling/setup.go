package polling

import (
	_ "embed"
	"fmt"
	"strings"

	"github.com/outbox-relay/outbox-relay/replication"
)

// The default names of the table that keeps the progress, and of the column that
// gives the order.
var (
	DefaultProgress = replication.Name{Schema: "public", Table: "outbox_relay"}
	DefaultPosition = "position"
)

var (
	//go:embed progress.sql
	progressSQL string
	//go:embed table.sql
	tableSQL string
	//go:embed outbox.sql
	outboxSQL string
	//go:embed index.sql
	indexSQL string
	//go:embed grants.sql
	grantsSQL string
)

const partitionedIndexSQL = `
-- By which the positions are found. Writers wait until it is made.
CREATE INDEX IF NOT EXISTS $index ON $outbox ($position);
`

// Setup says what a relay needs in the database.
type Setup struct {
	Name     string           // slot.name
	Progress replication.Name // progress.table
	Position string           // table.field.position
	Tables   []string         // outbox tables, as schema.table
	Role     string           // the relay's; "" if it owns everything

	Partitioned bool // the tables are there, and partitioned
}

// SQL makes everything that is not there yet. It can be run again, and on a
// database that has the outbox table. Each statement has a transaction of its own, and
// a comment before it.
func (s *Setup) SQL() (statements []string, _ error) {
	b := new(strings.Builder)
	b.WriteString(strings.ReplaceAll(progressSQL, "$progress", s.Progress.SQL()))
	for _, name := range s.Tables {
		outbox, err := onlyName(name)
		if err != nil {
			return nil, fmt.Errorf("table.include.list: %w", err)
		}
		sql, index := tableSQL+outboxSQL, indexSQL
		if s.Partitioned {
			sql, index = outboxSQL, partitionedIndexSQL
		}
		if s.Position == DefaultPosition { // another is a key, which has one; Check says so if it lacks
			sql += index
		}
		if s.Role != "" {
			sql += grantsSQL
		}
		b.WriteString(s.fill(sql, outbox))
	}
	return strings.Split(strings.TrimSpace(b.String()), "\n\n"), nil // there are no blank lines within statements
}

// fill puts names into a statement, as identifiers and as literals.
func (s *Setup) fill(sql string, outbox replication.Name) string {
	return strings.NewReplacer(
		"$progress", s.Progress.SQL(), "$outbox", outbox.SQL(), "$position", replication.Quote(s.Position),
		"$name", replication.Literal(s.Name), "$table", replication.Literal(outbox.SQL()), "$attribute", replication.Literal(s.Position),
		"$schema", replication.Quote(outbox.Schema), "$role", replication.Quote(s.Role),
		"$index", replication.Quote(outbox.Table+"_"+s.Position),
	).Replace(sql)
}

// onlyName takes an expression of table.include.list that is only schema.table, with its dot escaped or not.
func onlyName(expression string) (replication.Name, error) {
	name, err := replication.ParseName(strings.ReplaceAll(expression, `\.`, "."))
	if err != nil || !strings.Contains(expression, ".") || strings.ContainsAny(name.String(), `*+?()[]{}|\^`) {
		return name, fmt.Errorf("%q is not the name of a table, as schema.table", expression)
	}
	return name, nil
}
