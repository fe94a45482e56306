package replication

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/shard"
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
	err = s.queryCatalog(ctx, []any{&namespace, &name}, `SELECT n.nspname::text, c.relname::text
		FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace WHERE c.oid = $1`, oid)
	return namespace, name, err
}

// NamedByPublication reports whether the publication lists the table or one of its partition ancestors. A dropped table
// counts as listed unless the publication is for all tables. Call it from the Stream's goroutine.
//
// Deprecated: Use start.Facts.Tables.
func (s *Stream) NamedByPublication(ctx context.Context, oid uint32) (named bool, err error) {
	err = s.queryCatalog(ctx, []any{&named}, `SELECT
			EXISTS (SELECT FROM pg_catalog.pg_publication_rel r WHERE r.prpubid = p.oid
				AND (r.prrelid = $2 OR r.prrelid IN (SELECT pg_catalog.pg_partition_ancestors($2))))
			OR NOT p.puballtables AND NOT EXISTS (SELECT FROM pg_catalog.pg_class WHERE oid = $2)
		FROM pg_catalog.pg_publication p WHERE p.pubname = $1`, s.cfg.Publication, oid)
	return named, err
}

// queryCatalog scans one row. It leaves dst unchanged if there is none.
func (s *Stream) queryCatalog(ctx context.Context, dst []any, sql string, args ...any) error {
	ctx, cancel := context.WithTimeout(ctx, describeTimeout)
	defer cancel()
	err := s.dial(ctx)
	if err == nil {
		err = s.sql.QueryRow(ctx, sql, args...).Scan(dst...)
	}
	if err != nil && !errors.Is(err, pgx.ErrNoRows) {
		s.closeSQL()
		return fmt.Errorf("query the catalog: %w", err)
	}
	return nil
}
