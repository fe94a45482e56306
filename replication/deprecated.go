package replication

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/postgres/shard"
)

// Retryable reports whether reconnecting may help. Authentication and TLS errors count once the relay has streamed.
//
// Deprecated: Use ClassOf.
func Retryable(err error, streamed bool) bool {
	class := ClassOf(err)
	return class == Transient || streamed && class == Refused
}

// ShardName returns the name of one shard's slot or publication.
//
// Deprecated: Use a single slot.
func ShardName(name string, index, count int) string { return shard.Name(name, index, count) }

// ShardFilter is the row filter of one shard's publication.
//
// Deprecated: Use a single slot.
type ShardFilter = shard.Filter

// ParseShardFilter parses pg_publication_tables.rowfilter. It reports false if that is not a shard's filter.
//
// Deprecated: Use a single slot.
func ParseShardFilter(text string) (ShardFilter, bool) { return shard.ParseFilter(text) }

// NameNow returns a table's current name, or empty strings if it was dropped. Call it from the Stream's goroutine.
//
// Deprecated: Use start.Facts.Tables.
func (s *Stream) NameNow(ctx context.Context, oid uint32) (namespace, name string, err error) {
	err = s.queryCatalog(ctx, func(ctx context.Context) error {
		table, _, err := dbstate.Lookup(ctx, s.sql, oid)
		namespace, name = table.Schema, table.Table
		return err
	})
	return namespace, name, err
}

// NamedByPublication reports whether the publication lists the table or one of its partition ancestors. A dropped table
// counts as listed unless the publication is for all tables. Call it from the Stream's goroutine.
//
// Deprecated: Use start.Facts.Tables.
func (s *Stream) NamedByPublication(ctx context.Context, oid uint32) (named bool, err error) {
	err = s.queryCatalog(ctx, func(ctx context.Context) error {
		_, _, err := dbstate.Lookup(ctx, s.sql, oid)
		dropped := errors.Is(err, pgx.ErrNoRows)
		if err != nil && !dropped {
			return err
		}
		return s.sql.QueryRow(ctx, `SELECT
				EXISTS (SELECT FROM pg_catalog.pg_publication_rel r WHERE r.prpubid = p.oid
					AND (r.prrelid = $2 OR r.prrelid IN (SELECT pg_catalog.pg_partition_ancestors($2))))
				OR NOT p.puballtables AND $3
			FROM pg_catalog.pg_publication p WHERE p.pubname = $1`, s.cfg.Publication, oid, dropped).Scan(&named)
	})
	return named, err
}

// queryCatalog runs a query on s.sql. It is no error if that finds no row.
func (s *Stream) queryCatalog(ctx context.Context, query func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, describeTimeout)
	defer cancel()
	err := s.dial(ctx)
	if err == nil {
		err = query(ctx)
	}
	if err != nil && !errors.Is(err, pgx.ErrNoRows) {
		s.closeSQL()
		return fmt.Errorf("query the catalog: %w", err)
	}
	return nil
}
