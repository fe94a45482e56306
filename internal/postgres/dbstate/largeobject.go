package dbstate

import (
	"context"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"
)

// LargeObjectPayloads explains each selected table whose payload column refers to a large object.
func (s Selection) LargeObjectPayloads(ctx context.Context, conn *pgx.Conn, column string) (problems []error, _ error) {
	var selected, found []uint32
	for _, t := range s.Selected {
		selected = append(selected, t.OID)
	}
	err := conn.QueryRow(ctx, `SELECT ARRAY(SELECT a.attrelid FROM pg_catalog.pg_attribute a JOIN pg_catalog.pg_type t ON t.oid = a.atttypid
		WHERE a.attrelid = ANY ($1::oid[]) AND a.attname = $2 AND 'oid'::regtype IN (t.oid, t.typbasetype))`, selected, column).Scan(&found)
	if err != nil {
		return nil, fmt.Errorf("look up the type of column %s: %w", column, err)
	}
	for _, t := range s.Selected {
		if slices.Contains(found, t.OID) {
			problems = append(problems, fmt.Errorf("column %s of %s has type oid, so records would contain a large object's number "+
				"instead of its content; store the payload as text, jsonb or bytea (with JPA, remove @Lob)", column, t))
		}
	}
	return problems, nil
}
