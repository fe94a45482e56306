package ddl

import (
	"context"
	"fmt"
	"strconv"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
)

// A table that is small in staging can be large in production. So one migration builds the index where writers can wait for
// it, and the next one builds it concurrently everywhere else. Both use the same name, by which the second finds it done.

// IndexName returns the name of the index on a table's position: PostgreSQL's own choice, if that fits.
func (s *Setup) IndexName(table dbstate.Name) string { return s.derivedName(table, "_idx") }

// ChooseIndexName is IndexName for an existing table. It avoids the names of other relations, such as the index of a
// table that was renamed, and reports whether the table has the index already.
func (s *Setup) ChooseIndexName(ctx context.Context, conn *pgx.Conn, t *dbstate.Table) (name string, exists bool, _ error) {
	name = s.IndexName(t.Name)
	for n := 1; ; n++ {
		var taken bool
		err := conn.QueryRow(ctx, `SELECT count(*) > 0, count(*) FILTER (WHERE indrelid = $2) > 0
			FROM pg_catalog.pg_class c LEFT JOIN pg_catalog.pg_index ON indexrelid = c.oid
			WHERE relname = $1 AND relnamespace = (SELECT relnamespace FROM pg_catalog.pg_class WHERE oid = $2)`, name, t.OID).Scan(&taken, &exists)
		if err != nil {
			return "", false, fmt.Errorf("look for the index of %s: %w", t, err)
		}
		if exists || !taken {
			return name, exists, nil
		}
		name = s.derivedName(t.Name, "_idx"+strconv.Itoa(n))
	}
}

// IndexIfSmall returns a statement that indexes the position, unless the table is too large to do that while writers wait.
func (s *Setup) IndexIfSmall(t *dbstate.Table, index string) string {
	size := "pg_relation_size(" + pgsession.Literal(t.SQL()) + ")"
	if t.Kind == dbstate.Partitioned {
		size = "(SELECT sum(pg_relation_size(relid)) FROM pg_partition_tree(" + pgsession.Literal(t.SQL()) + "))"
	}
	return "-- Writers wait for this index, so a large table gets it from the next migration, that of -print-ddl=index.\n" +
		do(fmt.Sprintf("BEGIN\n    IF %s <= pg_size_bytes('64 MB') THEN\n        CREATE INDEX IF NOT EXISTS %s ON %s (%s);\n    END IF;\nEND",
			size, pgsession.Quote(index), t.SQL(), pgsession.Quote(s.Position)))
}

// IndexConcurrently returns the statement that builds the index that IndexIfSmall has left out.
func (s *Setup) IndexConcurrently(table dbstate.Name, index string) string {
	return fmt.Sprintf("CREATE INDEX CONCURRENTLY IF NOT EXISTS %s ON %s (%s)", pgsession.Quote(index), table.SQL(), pgsession.Quote(s.Position))
}

// IndexParent returns a statement that attaches the indexes of a table's partitions. It fails if large partitions lack theirs.
func (s *Setup) IndexParent(table dbstate.Name) string {
	return s.forEach([]dbstate.Name{table}, Never, beginBlock, indexBlock)
}
