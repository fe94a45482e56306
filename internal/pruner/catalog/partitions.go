package catalog

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
)

// Partition is a direct partition of a table that is range-partitioned by time.
type Partition struct {
	dbstate.Name
	Leaves []uint32
	From   time.Time // zero if unbounded
	To     time.Time // exclusive
	Owned  bool      // this role inherits the privileges of its owner
	Naive  bool      // the partition key has no time zone

	DetachPending bool // a DETACH PARTITION … CONCURRENTLY has begun and not finished
}

const partitionsSQL = `SELECT n.nspname::text, c.relname::text,
		ARRAY(SELECT relid::oid FROM pg_catalog.pg_partition_tree(c.oid) WHERE isleaf),
		substring(bound FROM $re$ FROM \('([^']+)'\)$re$)::timestamptz,
		substring(bound FROM $re$ TO \('([^']+)'\)$re$)::timestamptz,
		pg_catalog.pg_has_role(c.relowner, 'USAGE'), i.inhdetachpending
	FROM pg_catalog.pg_inherits i
	JOIN pg_catalog.pg_class c ON c.oid = i.inhrelid JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace
	CROSS JOIN LATERAL pg_catalog.pg_get_expr(c.relpartbound, c.oid) bound
	WHERE i.inhparent = $1 ORDER BY 5`

// Partitions returns the partitions that have a finite upper bound, oldest first. Bounds without
// a time zone are interpreted in zone. The session's time zone must be UTC.
func (t *Table) Partitions(ctx context.Context, conn *pgx.Conn, zone *time.Location) ([]Partition, error) {
	key, err := t.findColumn(ctx, conn, `a.attnum = (SELECT partattrs[0] FROM pg_catalog.pg_partitioned_table
		WHERE partrelid = a.attrelid AND partstrat = 'r' AND partnatts = 1)`)
	if err != nil {
		return nil, err
	}
	if key == nil || !key.IsTime() {
		return nil, errclass.Configuration.Problem("partition",
			"cannot manage the partitions of %s: it is not range-partitioned by one timestamp or date column; "+
				"remove %s, %s and %s",
			t.Name, repair.Option("partitions"), repair.Option("partitions.drop"), repair.Option("partitions.ahead"))
	}
	var all []Partition
	var from, to pgtype.Timestamptz
	part := Partition{Naive: key.Type != pgtype.TimestamptzOID}
	err = pgsession.EachRow(ctx, conn, []any{&part.Schema, &part.Table, &part.Leaves, &from, &to, &part.Owned, &part.DetachPending}, func() error {
		part.From, part.To = key.Instant(from, zone), key.Instant(to, zone)
		if !part.To.IsZero() {
			all = append(all, part)
		}
		return nil
	}, partitionsSQL, t.OID)
	if err != nil {
		return nil, fmt.Errorf("look up the partitions of %s: %w", t.Name, err)
	}
	return all, nil
}
