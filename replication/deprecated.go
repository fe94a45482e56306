package replication

import (
	"context"
	"errors"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
)

// Retryable reports whether reconnecting may help. Authentication and TLS errors count once the relay has streamed.
//
// Deprecated: Use ClassOf.
func Retryable(err error, streamed bool) bool {
	class := ClassOf(err)
	return class == Transient || streamed && class == Refused
}

// NameNow returns a table's current name, or empty strings if it was dropped. Call it from the Stream's goroutine.
//
// Deprecated: Use start.Facts.Tables.
func (s *Stream) NameNow(ctx context.Context, oid uint32) (namespace, name string, err error) {
	table, err := queryCatalog(ctx, s, func(ctx context.Context, conn *pgx.Conn) (dbstate.Relation, error) {
		table, _, err := dbstate.Lookup(ctx, conn, oid)
		return table, err
	})
	return table.Schema, table.Table, err
}

// NamedByPublication reports whether the publication lists the table or one of its partition ancestors. A dropped table
// counts as listed unless the publication is for all tables. Call it from the Stream's goroutine.
//
// Deprecated: Use start.Facts.Tables.
func (s *Stream) NamedByPublication(ctx context.Context, oid uint32) (named bool, err error) {
	return queryCatalog(ctx, s, func(ctx context.Context, conn *pgx.Conn) (named bool, _ error) {
		_, _, err := dbstate.Lookup(ctx, conn, oid)
		dropped := errors.Is(err, pgx.ErrNoRows)
		if err != nil && !dropped {
			return false, err
		}
		err = conn.QueryRow(ctx, `SELECT
				EXISTS (SELECT FROM pg_catalog.pg_publication_rel r WHERE r.prpubid = p.oid
					AND (r.prrelid = $2 OR r.prrelid IN (SELECT pg_catalog.pg_partition_ancestors($2))))
				OR NOT p.puballtables AND $3
			FROM pg_catalog.pg_publication p WHERE p.pubname = $1`, s.cfg.Publication, oid, dropped).Scan(&named)
		return named, err
	})
}

// queryCatalog is lookUp, but it is no error if the query finds no row.
func queryCatalog[T any](ctx context.Context, s *Stream, query func(context.Context, *pgx.Conn) (T, error)) (T, error) {
	return lookUp(ctx, s, "query the catalog", func(ctx context.Context, conn *pgx.Conn) (T, error) {
		result, err := query(ctx, conn)
		if errors.Is(err, pgx.ErrNoRows) {
			err = nil
		}
		return result, err
	})
}
