package main

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"
)

// bypassKinds let committed rows miss the stream without destroying the slot. Each is drawn with the relays running, and
// with both of them down.
func bypassKinds() (kinds []*kind) {
	publication := slices.Concat(table, catalog, database)
	for _, k := range []kind{
		{name: "slot-advanced", uses: slot, do: consumeSlot(advanceSlotSQL)},
		{name: "slot-read-by-another-client", uses: slot, do: consumeSlot(readSlotSQL)},
		{name: "slot-replaced-by-advanced-copy", uses: slices.Concat(slot, database), do: replaceSlotByCopy},
		{name: "table-unpublished", uses: publication, hidesRows: true, do: unpublishTable},
		{name: "inserts-unpublished", uses: publication, hidesRows: true, do: unpublishInserts},
		{name: "row-filter", uses: publication, hidesRows: true, do: filterRows},
		{name: "schema-unpublished", uses: publication, hidesRows: true, do: unpublishSchema},
		{name: "publication-replaced", uses: publication, hidesRows: true, do: replacePublication},
		{name: "publication-dropped", uses: publication, hidesRows: true, do: dropPublication},
		{name: "payload-unpublished", uses: publication, hidesRows: true, do: unpublishPayload},
		{name: "partitions-published", uses: publication, hidesRows: true, layouts: []layout{partitionedTable}, do: publishPartitions},
		{name: "partition-attached-with-rows", uses: publication, hidesRows: true, layouts: []layout{partitionedTable}, do: attachFilledPartition},
		{name: "table-unlogged", uses: publication, hidesRows: true, needsUUID: true, layouts: []layout{identityTable, serialTable}, do: writeUnlogged},
		{name: "child-table-unpublished", uses: publication, hidesRows: true, layouts: []layout{serialTable}, do: writeToChild},
	} {
		k.weight, k.slot, k.losesSlot = 2, true, true
		if k.hidesRows {
			k.do, k.halts = recordHiding(k.do), true // a relay that starts meanwhile may reject the publication
		}
		down := k
		down.name, down.uses, down.do = k.name+"-while-down", slices.Concat(k.uses, relays), whileDown(k.do)
		kinds = append(kinds, &k, &down)
	}
	return kinds
}

type action = func(context.Context, *round, fault) error

// whileDown stops or kills both relays around an action. Before they return, the pruner gets the chance to delete what they missed.
func whileDown(do action) action {
	return func(ctx context.Context, r *round, f fault) error {
		for _, one := range r.relays() {
			var err error
			if f.kills() {
				err = one.kill()
			} else {
				_, err = one.stop(context.WithoutCancel(ctx))
			}
			if err != nil {
				return err
			}
		}
		err := do(ctx, r, f)
		if err == nil {
			err = r.mustKeepUndelivered(ctx, r.committed(ctx))
		}
		return errors.Join(err, r.relay.start(), r.standby.start())
	}
}

// These statements fail if a relay acquires the slot first, and are then retried. They do nothing if there is no slot.
const (
	takeSlotSQL    = `SELECT pg_terminate_backend(active_pid), pg_sleep(0.01), `
	ofUsableSlot   = ` FROM pg_replication_slots WHERE slot_name = $1 AND wal_status <> 'lost'`
	advanceSlotSQL = takeSlotSQL + `pg_replication_slot_advance(slot_name, pg_current_wal_lsn())` + ofUsableSlot
	readSlotSQL    = takeSlotSQL + `pg_logical_slot_get_binary_changes(slot_name, NULL, NULL, 'proto_version', '1', 'publication_names', 'outbox_relay')` + ofUsableSlot
)

// consumeSlot moves the slot past events that no relay has read.
func consumeSlot(sql string) action {
	return func(ctx context.Context, r *round, f fault) error {
		pause(ctx, f.lasts/2)
		if err := r.transaction(ctx, unlessLocked(r.insertEventsSQL("outbox", "before the slot moves"))); err != nil { // the load may be a trickle
			return err
		}
		if err := r.exec(ctx, sql, r.name); err != nil {
			return fmt.Errorf("move the slot: %w", err)
		}
		return nil
	}
}

// replaceSlotByCopy does what Patroni does with a standby's copy of a permanent slot. The result keeps an old restart_lsn.
func replaceSlotByCopy(ctx context.Context, r *round, f fault) error {
	spare := r.name + "_copy"
	const copySlot = `SELECT pg_copy_logical_replication_slot(slot_name, $2)` + ofUsableSlot + ` AND confirmed_flush_lsn IS NOT NULL`
	if err := r.exec(ctx, copySlot, r.name, spare); err != nil {
		return fmt.Errorf("copy the slot: %w", err)
	}
	pause(ctx, f.lasts)
	err := r.withConn(ctx, func(conn *pgx.Conn) error {
		if _, err := conn.Exec(ctx, advanceSlotSQL, spare); err != nil {
			return err
		}
		if _, err := conn.Exec(ctx, dropSlotSQL, r.name); err != nil {
			return err
		}
		_, err := conn.Exec(ctx, copySlot, spare, r.name)
		return err
	})
	return errors.Join(err, r.exec(ctx, dropSlotSQL, spare))
}

const alterPublicationSQL = `ALTER PUBLICATION outbox_relay `

// anyTable chooses one of the deployment's outbox tables.
func (r *round) anyTable(f fault) string {
	tables := r.plan.deployment.tables()
	return tables[f.random().IntN(len(tables))]
}

func unpublishTable(ctx context.Context, r *round, f fault) error {
	name := r.anyTable(f)
	return r.steps(ctx, f, alterPublicationSQL+`DROP TABLE `+name, alterPublicationSQL+`ADD TABLE `+name)
}

func unpublishInserts(ctx context.Context, r *round, f fault) error {
	return r.steps(ctx, f, alterPublicationSQL+`SET (publish = 'truncate')`, alterPublicationSQL+`SET (publish = 'insert')`)
}

// rowFilterMajor is the first PostgreSQL version with row filters and schema publications.
const rowFilterMajor = 15

func filterRows(ctx context.Context, r *round, f fault) error {
	if r.stand.postgres.Major() < rowFilterMajor {
		return unpublishTable(ctx, r, f)
	}
	all := alterPublicationSQL + `SET TABLE ` + r.plan.deployment.tableList()
	return r.steps(ctx, f, all+` WHERE (position % 3 <> 0)`, all)
}

// unpublishSchema moves a table to its schema's entry in the publication, and removes that entry for a while.
func unpublishSchema(ctx context.Context, r *round, f fault) error {
	if r.stand.postgres.Major() < rowFilterMajor {
		return unpublishTable(ctx, r, f)
	}
	schemas := r.plan.deployment.schemas()
	schema := schemas[len(schemas)-1]
	add, drop := alterPublicationSQL+`ADD TABLES IN SCHEMA `+schema, alterPublicationSQL+`DROP TABLES IN SCHEMA `+schema
	return r.steps(ctx, f, alterPublicationSQL+`DROP TABLE `+schema+`.outbox; `+add, drop, add)
}

// replacePublication puts an empty publication in the place of the relay's for a while.
func replacePublication(ctx context.Context, r *round, f fault) error {
	return r.steps(ctx, f, alterPublicationSQL+`RENAME TO original; CREATE PUBLICATION outbox_relay`,
		`DROP PUBLICATION outbox_relay; ALTER PUBLICATION original RENAME TO outbox_relay`)
}

// dropPublication leaves WAL that the slot can never decode.
func dropPublication(ctx context.Context, r *round, f fault) error {
	return r.steps(ctx, f, `DROP PUBLICATION outbox_relay`, r.plan.deployment.createPublication())
}

func unpublishPayload(ctx context.Context, r *round, f fault) error {
	if r.stand.postgres.Major() < rowFilterMajor {
		return unpublishTable(ctx, r, f)
	}
	all := alterPublicationSQL + `SET TABLE ` + r.plan.deployment.tableList()
	return r.steps(ctx, f, all+` (id, aggregatetype, aggregateid, type, position)`, all)
}

// publishPartitions streams rows under the names of their partitions for a while.
func publishPartitions(ctx context.Context, r *round, f fault) error {
	const viaRoot = alterPublicationSQL + `SET (publish_via_partition_root = `
	return r.steps(ctx, f, viaRoot+`false)`, viaRoot+`true)`)
}

// attachFilledPartition loads a table with positions from the outbox's sequence, and attaches it later.
func attachFilledPartition(ctx context.Context, r *round, f fault) error {
	return r.steps(ctx, f,
		`CREATE TABLE loaded (LIKE outbox INCLUDING DEFAULTS); ALTER TABLE loaded ALTER day SET DEFAULT -1; CREATE TRIGGER ledger AFTER INSERT ON loaded `+ledgerAction,
		r.insertEventsSQL("loaded", "in an attached table"),
		`ALTER TABLE outbox ATTACH PARTITION loaded FOR VALUES IN (-1)`)
}

// writeUnlogged keeps rows out of the WAL, as a bulk load might.
func writeUnlogged(ctx context.Context, r *round, f fault) error {
	name := r.anyTable(f)
	return r.steps(ctx, f, alterPublicationSQL+`DROP TABLE `+name+`; ALTER TABLE `+name+` SET UNLOGGED`,
		`ALTER TABLE `+name+` SET LOGGED; `+alterPublicationSQL+`ADD TABLE `+name)
}

// writeToChild inserts into an inheritance child that was created after its parent was published.
func writeToChild(ctx context.Context, r *round, f fault) error {
	return r.steps(ctx, f,
		`CREATE TABLE child () INHERITS (outbox); CREATE INDEX ON child (position); CREATE TRIGGER ledger AFTER INSERT ON child `+ledgerAction,
		r.insertEventsSQL("child", "in a child table"))
}

// insertEventsSQL writes a few events of a new key, which starts with a description.
func (r *round) insertEventsSQL(table, description string) string {
	return fmt.Sprintf(`INSERT INTO %s (aggregatetype, aggregateid, type, payload)
		SELECT '%s', '%s ' || pg_current_xact_id(), 'Changed', jsonb_build_object('version', n) FROM generate_series(1, 5) n`, table, r.types[0], description)
}
