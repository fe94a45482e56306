package provision

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/setup/ddl"
)

// Atlas reads its directive only at the top of a file, before an empty line.
const indexHeader = `-- atlas:txmode none

-- +goose NO TRANSACTION
-- Indexes the position of a large outbox without blocking its writers. Run this outside a transaction.
-- If it is interrupted, drop the invalid index before you run it again.
`

// NewIndexMigration returns the migration that builds the indexes of the tables that the options name, unless they exist.
func NewIndexMigration(c *Config) (Migration, error) {
	var statements []string
	for _, expression := range c.Script.Tables {
		name, err := ddl.OnlyName(strings.TrimSpace(expression))
		if err != nil {
			return Migration{}, fmt.Errorf("table.include.list: %w", err)
		}
		statements = append(statements, c.Script.IndexConcurrently(name, c.Script.IndexName(name)))
	}
	return indexMigration(statements), nil
}

// IndexMigrationFor is NewIndexMigration for the outboxes of a database. It also includes a table that has the
// index of MigrationFor, because a larger copy of that table does not.
func IndexMigrationFor(ctx context.Context, conn *pgx.Conn, c *Config) (Migration, error) {
	var f Facts
	if err := f.readTables(ctx, conn, c); err != nil {
		return Migration{}, err
	}
	if len(f.outboxes) == 0 {
		return NewIndexMigration(c)
	}
	var statements, notes []string
	for _, t := range f.outboxes {
		index, exists, err := c.Script.ChooseIndexName(ctx, conn, &t.Table)
		switch {
		case err != nil:
			return Migration{}, err
		case !t.hasPosition() && !c.AddPosition: // MigrationFor adds none
		case t.Position.Indexed && !exists: // it has one of its own, such as the primary key
		case t.partitioned():
			for _, m := range slices.DeleteFunc(slices.Clone(t.Members), func(m dbstate.Member) bool { return m.Virtual }) {
				statements = append(statements, c.Script.IndexConcurrently(m.Name, c.Script.IndexName(m.Name)))
			}
			statements = append(statements, c.Script.IndexParent(t.Name))
			notes = append(notes, "this migration names the partitions of "+t.String()+", so it fails in a database that lacks one of them")
		default:
			statements = append(statements, c.Script.IndexConcurrently(t.Name, index))
			if t.Position.InvalidIndex != "" {
				notes = append(notes, "an interrupted build has left an invalid index, so first run: DROP INDEX CONCURRENTLY "+t.Position.InvalidIndex+";")
			}
		}
	}
	migration := indexMigration(statements)
	migration.Notes = append(migration.Notes, notes...)
	return migration, nil
}

func indexMigration(statements []string) Migration {
	if len(statements) == 0 {
		return emptyMigration("no outbox lacks an index that these options need")
	}
	migration := Migration{SQL: indexHeader + joinStatements(statements)}
	if len(statements) > 1 {
		migration.Notes = []string{"golang-migrate runs a file with several statements in a transaction, so it needs a file for each"}
	}
	return migration
}
