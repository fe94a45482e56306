package dbstate

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5"
)

// ErrRewritten means that a transaction's snapshot is older than a table's storage. A new snapshot helps.
var ErrRewritten = errors.New("was rewritten, truncated or replaced while the snapshot was being taken")

// rewrittenSQL compares pg_class as the snapshot sees it with the current catalog, which the functions read.
var rewrittenSQL = `SELECT t.name FROM unnest($1::oid[], $2::text[]) t (oid, name)
	JOIN ` + MembersSQL("$1::oid[]") + ` m ON m.root = t.oid LEFT JOIN pg_catalog.pg_class c ON c.oid = m.member
	WHERE t.name::regclass <> t.oid OR c.oid IS NULL OR c.relfilenode <> 0 AND c.relfilenode IS DISTINCT FROM pg_relation_filenode(c.oid)
	LIMIT 1`

// LockUnchanged makes sure that a REPEATABLE READ transaction can see the rows of tables and their members. A rewriting
// ALTER TABLE is not MVCC-safe: to an older snapshot, the table is empty. The lock, which every query on the tables
// would take too, excludes later rewrites. Unlike the rest of this package, it waits for that lock.
func LockUnchanged(ctx context.Context, conn *pgx.Conn, tables []Relation) error {
	if len(tables) == 0 {
		return nil
	}
	names := make([]string, len(tables))
	for i, t := range tables {
		names[i] = t.SQL()
	}
	if _, err := conn.Exec(ctx, "LOCK TABLE "+strings.Join(names, ", ")+" IN ACCESS SHARE MODE"); err != nil {
		return fmt.Errorf("lock the outbox tables for reading: %w", err)
	}
	var name string
	err := conn.QueryRow(ctx, rewrittenSQL, OIDs(tables), names).Scan(&name)
	switch {
	case errors.Is(err, pgx.ErrNoRows):
		return nil
	case err != nil:
		return fmt.Errorf("check whether the outbox tables were rewritten: %w", err)
	}
	return fmt.Errorf("table %s %w", name, ErrRewritten)
}
