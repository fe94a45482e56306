package main

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/test/harness/load"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
)

// prepareLayout creates the database with its tables and the origin, and then writes the backlog.
func (db *database) prepareLayout(ctx context.Context, lay layout) (err error) {
	dsn, tables := db.server.DSN(db.name), tableNames(lay.tables)
	if err := db.server.CreateDatabase(ctx, db.name); err != nil {
		return err
	}
	if db.conn, err = pgx.Connect(ctx, dsn); err != nil {
		return err
	}
	if err := db.createTenants(ctx, tables); err != nil {
		return err
	}
	if err := db.publishGroups(ctx, tables); err != nil {
		return err
	}
	if err := db.createOrigin(ctx); err != nil {
		return err
	}
	db.lab.say("writing %s rows", thousands(float64(lay.rows)))
	if err := load.Backlog(ctx, load.BacklogConfig{DSN: dsn, Rows: lay.rows, Tables: tables, AggregateTypes: shape{}.kinds()}); err != nil {
		return err
	}
	return db.exec(ctx, "VACUUM ANALYZE") // otherwise the first reader would pay for setting the hint bits
}

// publishGroups creates a publication for each group of tables that a relay may get. It could not decode an earlier backlog.
func (db *database) publishGroups(ctx context.Context, tables []string) error {
	for _, n := range relayCounts {
		if n > len(tables) {
			break
		}
		for group := range slices.Chunk(tables, len(tables)/n) {
			sql := "CREATE PUBLICATION " + publicationOf(group) + " FOR TABLE " + strings.Join(group, ", ") + " WITH (publish = 'insert')"
			if err := db.exec(ctx, sql); err != nil {
				return err
			}
		}
	}
	return nil
}

// publicationOf names the publication of some consecutive tables.
func publicationOf(tables []string) string {
	schema, _, _ := strings.Cut(tables[0], ".")
	return fmt.Sprintf("tables_%d_from_%s", len(tables), schema)
}

// createOrigin leaves the state of one relay for all tables.
func (db *database) createOrigin(ctx context.Context) error {
	dsn := db.server.DSN(db.name)
	args := []string{"-table.include.list", tenantTables, "-database.url", dsn}
	if db.setup == forPolling {
		return procs.SetUpPolling(ctx, db.lab.relay, dsn, origin, args...)
	}
	if err := procs.SetUpPolling(ctx, db.lab.relay, dsn, origin, append(args, "-mode", "replication", "-slot.recover")...); err != nil {
		return err
	}
	if err := db.exec(ctx, "SELECT pg_create_logical_replication_slot($1, 'pgoutput')", origin); err != nil {
		return err
	}
	return db.checkpointOrigin(ctx, tenantTables)
}

// copyOrigin gives a relay the origin's progress in its tables, and a copy of any slot. Only one of the origin's rows records
// how far that slot is confirmed, so every copy gets that value.
func (a assignment) copyOrigin(ctx context.Context, slot string) error {
	err := a.db.exec(ctx, `INSERT INTO outbox_relay SELECT (jsonb_populate_record(r, jsonb_build_object(
			'name', $2::text, 'slot_seen', (SELECT max(slot_seen) FROM outbox_relay WHERE name = $1)))).*
		FROM outbox_relay r WHERE name = $1 AND outbox = ANY ($3::text[]::regclass[])`, origin, slot, a.tables)
	if err != nil || a.db.setup == forPolling {
		return err
	}
	return a.db.exec(ctx, "SELECT pg_copy_logical_replication_slot($1, $2)", origin, slot)
}
