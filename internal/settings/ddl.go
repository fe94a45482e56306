package settings

import (
	"context"

	"github.com/outbox-relay/outbox-relay/internal/config/options"
)

// The values of -print-ddl.
const (
	DDLPlain       = "plain"
	DDLPartitioned = "partitioned"
	DDLSequence    = "sequence"
	DDLInbox       = "inbox"
	DDLAdopt       = "adopt"
	DDLMigration   = "migration"
)

func (s *Settings) declareDDL(g *options.Group) {
	g.Info("print-ddl", "print the SQL for an outbox or inbox table, and exit; migration is the whole setup of a new outbox, for migration tools; "+
		"with -mode polling or -slot.recover, the other forms add the position and the progress table, and adopt makes polling send the existing rows",
		func(ctx context.Context, asked *options.InfoError) (string, error) { return s.PrintDDL(ctx, s, asked) }, DDLPlain, DDLPartitioned, DDLSequence, DDLInbox, DDLAdopt, DDLMigration)
}

// TablesAreDefault reports whether the user has left the choice of the outbox to the default.
func (s *Settings) TablesAreDefault() bool {
	return s.Set.Source("table.include.list").Kind == options.Default && !s.Relay.Replication.Tables.IncludeTables.Empty()
}
