package polling

import (
	"context"

	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/internal/progress/eligibility"
	"github.com/outbox-relay/outbox-relay/internal/setup/ddl"
	"github.com/outbox-relay/outbox-relay/replication"
)

// The default names of the progress table and of the position column.
var (
	DefaultProgress = progress.DefaultProgress
	DefaultPosition = progress.DefaultPosition
)

// Setup says what a relay needs in the database.
//
// Deprecated: Run outbox-relay with -setup or -print-ddl.
type Setup struct {
	Name     string           // slot.name
	Progress replication.Name // progress.table
	Position string           // table.field.position
	Tables   []string         // outbox tables, as schema.table
	Role     string           // the relay's; "" if it owns everything

	Partitioned bool // the tables are there, and partitioned
	Recover     bool // the relay streams, with slot.recover
	Adopt       bool // the tables exist, and the relay is to send the rows that they hold
	// Implicit means that Tables is a default. The script then fails rather than create it beside another outbox.
	Implicit bool

	existing []*eligibility.Table // set by Inspect
}

// Inspect reads the catalog, so that SQL uses the tables that the relay would select: with their
// actual spelling, partitioning and indexes, and also where Tables holds patterns. It changes nothing.
func (s *Setup) Inspect(ctx context.Context, cfg Config) error {
	script := s.script()
	err := script.Inspect(ctx, cfg)
	s.existing = script.Existing
	return err
}

// SQL returns statements that create whatever is missing. They are idempotent, and safe while the
// application writes. Each begins with a comment and must run in its own transaction.
func (s *Setup) SQL() (statements []string, _ error) { return s.script().SQL() }

func (s *Setup) script() *ddl.Setup {
	return &ddl.Setup{
		Name:        s.Name,
		Progress:    s.Progress,
		Position:    s.Position,
		Tables:      s.Tables,
		Role:        s.Role,
		Partitioned: s.Partitioned,
		Recover:     s.Recover,
		Adopt:       s.Adopt,
		Implicit:    s.Implicit,
		Existing:    s.existing,
	}
}
