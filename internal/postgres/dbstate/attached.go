package dbstate

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"
)

// A link in pg_inherits is older than all of a table's changes in the slot in two cases. Either it predates the
// slot's catalog_xmin, or it was created with the table. The catalog row of a system column tells which transaction
// created the table, because no later DDL updates that row.
var partitionsInSlotSQL = `WITH RECURSIVE partitions (root, member) AS (
		SELECT start, start FROM unnest($1::oid[]) start
		UNION SELECT partitions.root, link.inhrelid FROM partitions
			JOIN pg_catalog.pg_inherits link ON link.inhparent = partitions.member
		WHERE ` + AgeSQL("link.xmin") + ` > (SELECT age(catalog_xmin) FROM pg_catalog.pg_replication_slots WHERE slot_name = $2::text)
			OR link.xmin = (SELECT xmin FROM pg_catalog.pg_attribute WHERE attrelid = link.inhrelid AND attnum = -1))
	SELECT root, member FROM partitions WHERE member <> root`

// PartitionsInSlot maps partitions to their outbox, if every change that a slot has of them was made while they
// belonged to it. A table that was attached since is left out: its earlier rows were not numbered by the outbox.
func PartitionsInSlot(ctx context.Context, conn *pgx.Conn, outboxes []uint32, slot string) (map[uint32]uint32, error) {
	outboxOf := make(map[uint32]uint32)
	var outbox, partition uint32
	err := On(conn)(ctx, []any{&outbox, &partition}, func() error {
		outboxOf[partition] = outbox
		return nil
	}, partitionsInSlotSQL, outboxes, slot)
	if err != nil {
		return nil, fmt.Errorf("look up the partitions of the outbox tables: %w", err)
	}
	return outboxOf, nil
}
