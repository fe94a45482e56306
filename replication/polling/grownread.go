package polling

import (
	"fmt"
	"strings"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/internal/progress/cursor"
	"github.com/outbox-relay/outbox-relay/schema"
)

const (
	// storedSlack is how many times a batch's bytes the rows of a grown read may take on the server. The batch counts
	// text, which can be shorter than the stored value.
	storedSlack = 2
	// assumedCompression is the factor by which a compressed value counts, because only reading it would tell its size.
	// The best possible ratio is about 90 for pglz and 255 for lz4, so the error is bounded.
	assumedCompression = 32
)

// grownSQL is readSQL for more than the usual number of rows. Small rows can be followed by large ones, and thousands of
// those would outlast the lease. So the server first adds up the sizes of the requested rows, and returns only the
// usual number if they are too large.
func grownSQL(t *cursor.Table, sql string, rel *schema.Relation, b *batch) string {
	sizes := readSQL(t, sql, pgsession.Quote(t.Position)+", "+rowSizeSQL(rel), requestedRowsSQL)
	allowed := fmt.Sprintf(`SELECT CASE WHEN sum(bytes) <= %d THEN %s ELSE %d END FROM (%s) sizes(at, bytes)`,
		storedSlack*b.maxBytes, requestedRowsSQL, b.maxRows, sizes)
	return `WITH allowed(n) AS (` + allowed + `) ` + readSQL(t, sql, dbstate.ColumnsSQL(rel), `SELECT n FROM allowed`)
}

// rowSizeSQL estimates a row's bytes. It neither fetches a value from the TOAST table nor decompresses it.
func rowSizeSQL(rel *schema.Relation) string {
	const sizeSQL = `coalesce(pg_column_size(%[1]s), 0) * CASE WHEN pg_column_compression(%[1]s) IS NULL THEN 1::int8 ELSE %[2]d END`
	sizes := make([]string, len(rel.Columns))
	for i, c := range rel.Columns {
		sizes[i] = fmt.Sprintf(sizeSQL, pgsession.Quote(c.Name), assumedCompression)
	}
	return strings.Join(sizes, " + ")
}
