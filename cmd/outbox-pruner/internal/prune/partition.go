package prune

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/replication"
)

// partition is one of a table that is partitioned by ranges of time. Its rows go with it.
type partition struct {
	replication.Name
	leaves []uint32
	over   bool // its range ended longer than the retention ago
}

// partitionsSQL has those that have an end. Of times without a zone it is the one that comes last on earth.
const partitionsSQL = `SELECT n.nspname::text, c.relname::text, ARRAY(SELECT relid::oid FROM pg_catalog.pg_partition_tree(c.oid) WHERE isleaf),
		clock_timestamp() - $2::interval >= CASE a.atttypid WHEN 'timestamptz'::regtype THEN b.until::timestamptz ELSE (b.until::timestamp AT TIME ZONE 'UTC') + interval '12 hours' END,
		pg_catalog.pg_has_role(c.relowner, 'USAGE')
	FROM pg_catalog.pg_partitioned_table p
	JOIN pg_catalog.pg_attribute a ON a.attrelid = p.partrelid AND a.attnum = p.partattrs[0] AND a.atttypid IN ('timestamptz'::regtype, 'timestamp'::regtype, 'date'::regtype)
	JOIN pg_catalog.pg_inherits i ON i.inhparent = p.partrelid JOIN pg_catalog.pg_class c ON c.oid = i.inhrelid JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace
	CROSS JOIN LATERAL substring(pg_catalog.pg_get_expr(c.relpartbound, c.oid) FROM $re$ TO \('([^']+)'\)$$re$) b(until)
	WHERE p.partrelid = $1 AND p.partstrat = 'r' AND p.partnatts = 1 AND b.until IS NOT NULL ORDER BY c.relname`

// readPartitions finds the partitions that go as a whole sooner or later, and refuses those that this role may not drop.
func (s *pass) readPartitions(ctx context.Context) (parts []partition, err error) {
	if !s.cfg.DropPartitions || !s.table.Partitioned {
		return nil, nil
	}
	var part partition
	var mine bool
	var foreign []string
	err = replication.EachRow(ctx, s.conn, []any{&part.Schema, &part.Table, &part.leaves, &part.over, &mine}, func() error {
		parts = append(parts, part)
		if !mine {
			foreign = append(foreign, part.SQL())
		}
		return nil
	}, partitionsSQL, s.table.OID, s.cfg.Retention)
	switch {
	case err != nil:
		return nil, fmt.Errorf("look up the partitions of %s: %w", s.table.Name, err)
	case parts == nil:
		return nil, replication.Configuration.Problem("partition", "table %s has no partitions by ranges of time, of which it could be told when they are over; leave -partitions.drop out", s.table.Name)
	case foreign != nil:
		// Nothing to paste: the owner may be an administrator, whose rights a program that cleans up must not have.
		return nil, replication.Configuration.Problem("partition", "only their owner can drop %v; let an ordinary role own the partitions, and grant that role to %s", foreign, replication.Quote(s.conn.Config().User))
	}
	return parts, nil
}

// prunePartitions drops partitions that are over and proven, and returns the leaves whose rows are to go one by one: those of partitions
// without an end, and of old ones in which something must stay. The others wait for their partition.
//
// The application's writers queue behind a lock that is waited for. After one that was not to be had nothing more is tried: who holds
// the table holds it for the next partition too, and the writers would stand still again.
func (s *pass) prunePartitions(ctx context.Context, parts []partition) (leaves []uint32, err error) {
	leaves = slices.Sorted(maps.Keys(s.ledger.Leaves))
	for _, part := range parts {
		if part.over && s.held == nil {
			dropped, err := s.drop(ctx, part)
			switch {
			case isLocked(err):
				s.held = replication.Transient.Problem("lock", "a transaction holds the table, pg_locks shows whose, so that old partitions stay: %w", err)
			case err != nil:
				return nil, err
			case !dropped:
				s.log.Warn().Stringer("table", s.table.Name).Stringer("partition", part).Msg("the partition is old, and stays because it has rows of which nothing proves that they were relayed")
				continue
			default:
				s.log.Info().Stringer("table", s.table.Name).Stringer("partition", part).Msg("partition dropped")
			}
		}
		leaves = slices.DeleteFunc(leaves, func(leaf uint32) bool { return slices.Contains(part.leaves, leaf) })
	}
	return leaves, nil
}

// drop drops a partition unless it has a row that must stay. Its lock on the partition keeps rows from coming in while it looks; the
// table itself is locked for the change of the catalog alone.
func (s *pass) drop(ctx context.Context, part partition) (dropped bool, err error) {
	name := part.SQL()
	err = s.unhurried(ctx, func(tx pgx.Tx) error {
		if _, err := tx.Exec(ctx, "LOCK TABLE "+name+" IN SHARE ROW EXCLUSIVE MODE"); err != nil {
			return err
		}
		err := tx.QueryRow(ctx, fmt.Sprintf("SELECT NOT EXISTS (SELECT FROM %s WHERE NOT %s) AND EXISTS (SELECT FROM pg_catalog.pg_inherits WHERE inhrelid = $1::text::regclass AND inhparent = $2)",
			name, s.safe), name, s.table.OID).Scan(&dropped)
		if err != nil || !dropped {
			return err
		}
		_, err = tx.Exec(ctx, "DROP TABLE "+name)
		return err
	})
	if err != nil {
		return false, fmt.Errorf("drop partition %s: %w", part, err)
	}
	return dropped, nil
}
