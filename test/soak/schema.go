package main

import (
	"context"
	"fmt"
)

// schemaKinds are migrations and maintenance of the outbox table.
func schemaKinds() []*kind {
	identity, partitioned := []layout{identityTable}, []layout{partitionedTable}
	return []*kind{
		{name: "columns-changed", uses: table, weight: 4, gentle: true, do: changeColumns},
		{name: "table-rewritten", uses: table, weight: 4, gentle: true, do: rewriteTable},
		{name: "position-widened", uses: table, weight: 3, gentle: true, layouts: []layout{serialTable}, do: widenPosition},
		{name: "table-swapped", uses: table, weight: 3, halts: true, replaces: true, layouts: identity, do: swapDrainedTable},
		{name: "table-swapped-undrained", uses: table, weight: 2, halts: true, replaces: true, reorders: true, polls: true, layouts: identity, do: swapTable},
		{name: tableBecomesPartition, uses: table, weight: 2, halts: true, replaces: true, layouts: []layout{serialTable}, do: attachToNewParent},
		{name: "partitions-rotated", uses: table, weight: 4, halts: true, blocksRecovery: true, layouts: partitioned, do: rotatePartitions},
		{name: partitionsAdded, uses: table, weight: 3, gentle: true, layouts: partitioned, do: addPartitions},
	}
}

func changeColumns(ctx context.Context, r *round, f fault) error {
	return r.steps(ctx, f,
		`ALTER TABLE outbox ADD COLUMN tenant text DEFAULT 'a'`,
		`ALTER TABLE outbox ALTER aggregateid TYPE text`,
		`ALTER TABLE outbox RENAME tenant TO region`,
		`CREATE INDEX ON outbox (region)`,
		`ALTER TABLE outbox DROP COLUMN region`)
}

// rewriteTable gives every row a new location, and a volatile default also a new transaction id.
func rewriteTable(ctx context.Context, r *round, f fault) error {
	return r.steps(ctx, f, `VACUUM FULL outbox`, `ALTER TABLE outbox ADD COLUMN created_at timestamptz DEFAULT clock_timestamp()`, `REINDEX TABLE outbox`)
}

func widenPosition(ctx context.Context, r *round, _ fault) error {
	return r.transaction(ctx, `ALTER TABLE outbox ALTER position TYPE bigint`, `ALTER SEQUENCE `+sequence+` AS bigint`)
}

// retired is the name of the old outbox after a swap.
const retired = "retired"

// replaceTable puts a new outbox in the place of the old one. options end its CREATE TABLE.
func replaceTable(options string) []string {
	return []string{
		`ALTER TABLE outbox RENAME TO retired`, `DROP TRIGGER ledger ON retired`,
		`CREATE TABLE outbox (LIKE retired INCLUDING ALL) ` + options, createLedgerTrigger,
		alterPublicationSQL + `DROP TABLE retired`, alterPublicationSQL + `ADD TABLE outbox`,
	}
}

func swapDrainedTable(ctx context.Context, r *round, _ fault) error {
	return r.whenDrained(ctx, replaceTable("")...)
}

// swapTable leaves undelivered rows in the old table.
func swapTable(ctx context.Context, r *round, _ fault) error {
	return r.transaction(ctx, replaceTable("")...)
}

const tableBecomesPartition = "table-becomes-partition"

// attachToNewParent partitions a live table. The new parent takes over the sequence.
func attachToNewParent(ctx context.Context, r *round, _ fault) error {
	return r.whenDrained(ctx, append(replaceTable(`PARTITION BY LIST (type)`),
		`ALTER SEQUENCE `+sequence+` OWNED BY outbox.position`, `ALTER TABLE outbox ATTACH PARTITION retired DEFAULT`)...)
}

// nextPartition directs new rows to a new partition.
func nextPartition(day int) []string {
	return []string{
		fmt.Sprintf(`CREATE TABLE day_%d (LIKE outbox INCLUDING DEFAULTS)`, day),
		fmt.Sprintf(`ALTER TABLE outbox ATTACH PARTITION day_%[1]d FOR VALUES IN (%[1]d)`, day),
		fmt.Sprintf(`ALTER TABLE outbox ALTER day SET DEFAULT %d`, day),
	}
}

const partitionsAdded = "partitions-added"

func addPartitions(ctx context.Context, r *round, f fault) error {
	return r.steps(ctx, f, append(nextPartition(1), nextPartition(2)...)...)
}

const refusedForDeletedRows = "Reason: rows were deleted from public.outbox after the checkpoint"

// rotatePartitions removes the old partition once it is delivered, as a retention job would.
//
// To a slot recovery, the new partition can look like deleted rows; see docs/design/exceptions.md. Nothing is delivered then
// until the operator comes, after the faults, so the old partition stays.
func rotatePartitions(ctx context.Context, r *round, f fault) error {
	if err := r.steps(ctx, f, nextPartition(1)...); err != nil {
		return err
	}
	err := r.whenDrained(ctx, []string{`DROP TABLE day_0`, `ALTER TABLE outbox DETACH PARTITION day_0`, `TRUNCATE day_0`}[f.lot%3])
	if err != nil && r.bothAwaitOperator(ctx) && r.logged(refusedForDeletedRows) > 0 {
		r.note("both relays have refused a recovery, so day_0 stays: %v", err)
		return nil
	}
	return err
}
