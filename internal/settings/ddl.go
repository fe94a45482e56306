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
	DDLIndex       = "index"
)

func (s *Settings) declareDDL(g *options.Group) {
	g.Info("print-ddl", "print the SQL for an outbox or inbox table, and exit; migration is what the database lacks, for migration tools, "+
		"and index the migration that follows it for an existing outbox; "+
		"with -mode polling or -slot.recover, the other forms add the position and the progress table, and adopt makes polling send the existing rows",
		func(ctx context.Context, asked *options.InfoError) (string, error) { return s.PrintDDL(ctx, s, asked) },
		DDLPlain, DDLPartitioned, DDLSequence, DDLInbox, DDLAdopt, DDLMigration, DDLIndex)
}

// TablesAreDefault reports whether the user has left the choice of the outbox to the default.
func (s *Settings) TablesAreDefault() bool {
	return s.Set.Source("table.include.list").Kind == options.Default && !s.Relay.Replication.Tables.IncludeTables.Empty()
}
