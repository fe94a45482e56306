package main

import (
	"context"
	"fmt"
	"strings"

	"github.com/outbox-relay/outbox-relay/test/harness/judge"
	"github.com/outbox-relay/outbox-relay/test/harness/load"
)

// layout is the kind of outbox table.
type layout string

const (
	identityTable    layout = "identity"
	serialTable      layout = "serial"
	partitionedTable layout = "partitioned"
)

var layouts = []layout{identityTable, serialTable, partitionedTable}

// The definitions of an id column. Numeric ids have a sequence that no table owns, so that resetting the positions reuses no id.
const (
	uuidColumn    = `id uuid NOT NULL DEFAULT gen_random_uuid()`
	numericColumn = `id bigint NOT NULL DEFAULT nextval('event_ids')`
)

const eventColumns = `aggregatetype varchar(255) NOT NULL, aggregateid varchar(255) NOT NULL, type varchar(255) NOT NULL, payload jsonb`

// createTable is a format with the id column as its argument.
var createTable = map[layout]string{
	identityTable: `CREATE TABLE outbox (%s, ` + eventColumns + `, position bigint GENERATED ALWAYS AS IDENTITY, PRIMARY KEY (id))`,
	serialTable:   `CREATE TABLE outbox (%s, ` + eventColumns + `, position serial)`,
	partitionedTable: `CREATE TABLE outbox (%s, ` + eventColumns + `, position bigserial, day int DEFAULT 0, PRIMARY KEY (id, day)) PARTITION BY LIST (day);
		CREATE TABLE day_0 PARTITION OF outbox FOR VALUES IN (0)`,
}

// The ledger has a copy of every committed event, because the pruner and the actions delete from the outbox.
const (
	ledger       = "ledger"
	createLedger = `CREATE TABLE ledger (id text, ` + eventColumns + `, began timestamptz DEFAULT now());
		CREATE FUNCTION copy_to_ledger() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
			INSERT INTO public.ledger SELECT id::text, aggregatetype, aggregateid, type, payload FROM added; RETURN NULL; END $$`
	createLedgerTrigger = `CREATE TRIGGER ledger AFTER INSERT ON outbox ` + ledgerAction
	ledgerAction        = `REFERENCING NEW TABLE AS added EXECUTE FUNCTION public.copy_to_ledger()`
)

// mostTenants is the number of outbox tables that a deployment can have beside public.outbox.
const mostTenants = 2

func tenantSchema(tenant int) string { return fmt.Sprint("tenant_", tenant) }

func (d *deployment) schemas() []string {
	schemas := []string{"public"}
	for tenant := range d.tenants {
		schemas = append(schemas, tenantSchema(tenant))
	}
	return schemas
}

func (d *deployment) tables() (tables []string) {
	for _, schema := range d.schemas() {
		tables = append(tables, schema+".outbox")
	}
	return tables
}

// tableList suits both SQL and -table.include.list.
func (d *deployment) tableList() string { return strings.Join(d.tables(), ",") }

// createTables returns the statements of one transaction that creates the ledger and the outbox tables.
func (d *deployment) createTables() []string {
	statements := []string{createLedger}
	for _, schema := range d.schemas() {
		statements = append(statements, d.createOutbox(schema)...)
	}
	return append(statements, `RESET search_path`)
}

func (d *deployment) createOutbox(schema string) []string {
	id := uuidColumn
	if d.numericIDs {
		id = numericColumn
	}
	return []string{
		`CREATE SCHEMA IF NOT EXISTS ` + schema, `SET LOCAL search_path = ` + schema, `CREATE SEQUENCE event_ids`,
		fmt.Sprintf(createTable[d.layout], id), `CREATE INDEX ON outbox (position)`, createLedgerTrigger,
	}
}

func (d *deployment) createPublication() string {
	return `CREATE PUBLICATION outbox_relay FOR TABLE ` + d.tableList() + ` WITH (publish = 'insert', publish_via_partition_root = true)`
}

func (r *round) tenantType(tenant int) string { return r.aggregateType(mostTypes + tenant) }

// writeTenant writes a light load to a tenant's table until ctx ends.
func (r *round) writeTenant(ctx context.Context, tenant int) {
	config := load.Config{
		DSN:            r.stand.postgres.DSN(r.name) + "&search_path=" + tenantSchema(tenant),
		AggregateTypes: []string{r.tenantType(tenant)},
		DefaultIDs:     true,
		Writers:        2,
		MaxRows:        4,
		Keys:           5,
		RowsPerSecond:  60,
		RollbackShare:  0.15,
		Seed:           r.plan.load.Seed + uint64(tenant) + 1,
	}
	if err := load.New(config).Run(ctx); err != nil && ctx.Err() == nil {
		r.fail("write to %s: %v", tenantSchema(tenant), err)
	}
}

// readLedger returns every committed event of a deployment, as it must arrive.
func (r *round) readLedger(ctx context.Context) ([]judge.Committed, error) {
	rows, err := load.ReadCopy(ctx, r.stand.postgres.DSN(r.name), ledger)
	for i := range rows {
		row := &rows[i]
		if row.Topic = r.destination(row.Topic); row.Topic == r.deadLetterTopic() {
			row.Hash = 0
		}
		row.ID = eventID(row.Topic, row.ID)
	}
	return rows, err
}
