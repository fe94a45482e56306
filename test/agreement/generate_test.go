package agreement_test

import (
	"math/rand/v2"
	"slices"
	"strings"
)

const (
	columns     = `id uuid NOT NULL DEFAULT gen_random_uuid(), aggregatetype text NOT NULL, aggregateid text NOT NULL, type text NOT NULL, payload jsonb`
	plainOutbox = `CREATE TABLE outbox (` + columns + `, PRIMARY KEY (id))`
	relayRole   = `CREATE ROLE $relay LOGIN REPLICATION`
	publication = `CREATE PUBLICATION outbox_relay FOR TABLE outbox WITH (publish = 'insert', publish_via_partition_root = true)`
	createSlot  = `SELECT pg_create_logical_replication_slot('$db', 'pgoutput')`
	dropSlot    = `SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE slot_name = '$db'`
	advanceSlot = `SELECT pg_replication_slot_advance(slot_name, pg_current_wal_lsn()) FROM pg_replication_slots WHERE slot_name = '$db'`
	// olderProgress gives the progress table its format 2.
	olderProgress = `ALTER TABLE outbox_relay DROP start_position, DROP checkpoint_at, DROP slot_seen, DROP doubt, DROP state, DROP skipped`
	recreateSlot  = dropSlot + "; " + createSlot
	ownPruner     = "pruner.database.user=$pruner"
	identity      = `ALTER TABLE outbox ADD position bigint GENERATED ALWAYS AS IDENTITY`
	noConnect     = `REVOKE ALL ON DATABASE $db FROM PUBLIC`
	// deleteDelivered removes the event of the history, as a cleanup job would.
	deleteDelivered = `DELETE FROM outbox WHERE payload = '1'`
	doubt           = `UPDATE outbox_relay SET doubt = 'rows were deleted' WHERE name = '$db' AND mode = 'replication'`
	automaticRLS    = `CREATE FUNCTION secure() RETURNS event_trigger LANGUAGE plpgsql SECURITY DEFINER AS $$
		DECLARE t text;
		BEGIN
			FOR t IN SELECT object_identity FROM pg_event_trigger_ddl_commands() WHERE object_type = 'table' AND schema_name !~ '^pg_temp' LOOP
				EXECUTE 'ALTER TABLE ' || t || ' ENABLE ROW LEVEL SECURITY';
			END LOOP;
		END $$;
		CREATE EVENT TRIGGER secure ON ddl_command_end WHEN TAG IN ('CREATE TABLE') EXECUTE FUNCTION secure()`
)

// generator combines one choice from each dimension. The first choice of each is the ordinary one.
type generator struct {
	state
	random *rand.Rand
}

func generate(seed uint64) state {
	g := &generator{random: rand.New(rand.NewPCG(seed, 0))}
	g.history, g.checkFirst = history(g.random.IntN(3)), g.random.IntN(2) == 0
	g.options = g.pick(0.6, "", "mode=polling", "slot.recover=true", "slot.recover=false")
	g.options = append(g.options, g.pick(0.3, "", ownPruner)...)
	if g.history == untouched {
		g.foreignDatabase()
	} else {
		g.damagedDatabase()
	}
	return g.state
}

// pick leaves the ordinary choice with the given probability. An empty choice yields nothing.
func (g *generator) pick(probability float64, ordinary string, others ...string) []string {
	if g.random.Float64() < probability {
		ordinary = others[g.random.IntN(len(others))]
	}
	return slices.DeleteFunc([]string{ordinary}, func(choice string) bool { return choice == "" })
}

func (g *generator) add(probability float64, ordinary string, others ...string) (chosen string) {
	choice := g.pick(probability, ordinary, others...)
	g.sql = append(g.sql, choice...)
	return strings.Join(choice, "")
}

const (
	partitionedOutbox = `CREATE TABLE outbox (` + columns + `) PARTITION BY LIST (aggregatetype); CREATE TABLE outbox_rest PARTITION OF outbox DEFAULT`
	inheritedOutbox   = plainOutbox + `; CREATE TABLE outbox_old () INHERITS (outbox)`
	keylessOutbox     = `CREATE TABLE outbox (` + columns + `)`
	unloggedOutbox    = `CREATE UNLOGGED TABLE outbox (` + columns + `, PRIMARY KEY (id))`
	serialIDOutbox    = `CREATE TABLE outbox (id bigserial PRIMARY KEY, aggregatetype text, aggregateid text, type text, payload jsonb)`
)

const (
	onlyInserts          = ` WITH (publish = 'insert', publish_via_partition_root = true)`
	publicationOfSchema  = `CREATE PUBLICATION outbox_relay FOR TABLES IN SCHEMA public` + onlyInserts
	publicationOfColumns = `CREATE PUBLICATION outbox_relay FOR TABLE outbox (id, aggregatetype, aggregateid, type, payload)` + onlyInserts
	publicationOfRows    = `CREATE PUBLICATION outbox_relay FOR TABLE outbox WHERE (aggregatetype = 'order')` + onlyInserts
)

// foreignDatabase was built by others, and no relay has run on it.
func (g *generator) foreignDatabase() {
	role := g.add(0.7, "", relayRole, relayRole, `CREATE ROLE $relay LOGIN`, `CREATE ROLE $relay LOGIN REPLICATION BYPASSRLS`)
	g.add(0.2, "", noConnect, `REVOKE ALL ON SCHEMA public FROM PUBLIC`, automaticRLS)
	table := g.add(0.85, "", plainOutbox, plainOutbox, partitionedOutbox, inheritedOutbox, keylessOutbox, unloggedOutbox, serialIDOutbox)
	if table == "" {
		g.add(0.3, "", `CREATE PUBLICATION outbox_relay`, `CREATE PUBLICATION everything FOR ALL TABLES`)
		return
	}
	if table == partitionedOutbox || table == inheritedOutbox { // an identity does not reach their members
		g.add(0.5, "", `ALTER TABLE outbox ADD position bigserial`)
	} else {
		g.add(0.7, "", identity, identity, identity+` (CACHE 20)`, identity+` (INCREMENT 50)`, `ALTER TABLE outbox ADD position serial`,
			`ALTER TABLE outbox ADD position smallserial`, `ALTER TABLE outbox ADD position bigint`,
			`ALTER TABLE outbox ADD position bigserial; ALTER TABLE outbox ALTER position DROP NOT NULL`)
	}
	g.add(0.2, "", `ALTER TABLE outbox ENABLE ROW LEVEL SECURITY`,
		`ALTER TABLE outbox ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY`,
		`ALTER TABLE outbox ENABLE ROW LEVEL SECURITY; CREATE POLICY writers ON outbox FOR INSERT WITH CHECK (true)`)
	if role != "" {
		g.add(0.3, "", `GRANT SELECT ON outbox TO $relay`, `ALTER TABLE outbox OWNER TO $relay`)
	}
	if table == unloggedOutbox {
		return
	}
	published := g.add(0.5, "", publication, publication, `CREATE PUBLICATION outbox_relay FOR ALL TABLES`, `CREATE PUBLICATION outbox_relay`,
		`CREATE PUBLICATION outbox_relay FOR TABLE outbox WITH (publish = 'truncate')`, `CREATE PUBLICATION outbox_relay FOR TABLE outbox`,
		publicationOfSchema, publicationOfColumns, publicationOfRows)
	if published == publicationOfSchema || published == publicationOfColumns || published == publicationOfRows {
		g.since = 15
	}
	if published != "" {
		g.add(0.6, "", createSlot)
	}
}

// Migrations of the position column. They do nothing to an outbox that has none.
const (
	retypePosition = `DO $$ BEGIN
		ALTER TABLE outbox ALTER position DROP IDENTITY IF EXISTS;
		ALTER TABLE outbox ALTER position DROP DEFAULT;
		ALTER TABLE outbox ALTER position TYPE uuid USING gen_random_uuid(), ALTER position SET DEFAULT gen_random_uuid();
		EXCEPTION WHEN undefined_column THEN END $$`
	renamePosition  = `DO $$ BEGIN ALTER TABLE outbox RENAME position TO retired; EXCEPTION WHEN undefined_column THEN END $$`
	replacePosition = `DO $$ BEGIN ALTER TABLE outbox DROP position; ALTER TABLE outbox ADD position bigserial; EXCEPTION WHEN undefined_column THEN END $$`
)

// damagedDatabase was set up, and changed afterwards.
func (g *generator) damagedDatabase() {
	g.add(0.5, "", plainOutbox, partitionedOutbox, plainOutbox+"; "+identity, serialIDOutbox)
	g.changes = g.pick(0.2, "", "mode=polling", "mode=replication")
	pruner := "$relay"
	if slices.Contains(g.options, ownPruner) {
		pruner = "$pruner"
	}
	if g.history == relayed {
		g.pending = g.random.IntN(2) == 0
		g.damage = g.pick(0.3, "", deleteDelivered, doubt, `ALTER SEQUENCE IF EXISTS outbox_position_seq RESTART`, advanceSlot, recreateSlot)
	}
	for _, dimension := range [][]string{
		{noConnect, `REVOKE ALL ON outbox FROM $relay`, `REVOKE ALL ON outbox_relay FROM $relay`, `REVOKE UPDATE ON outbox_relay FROM $relay`,
			`REVOKE ALL ON ALL SEQUENCES IN SCHEMA public FROM $relay`, `ALTER ROLE $relay NOREPLICATION`, `REVOKE ALL ON outbox FROM $app`,
			`REVOKE DELETE ON outbox FROM ` + pruner, `REVOKE ALL ON outbox_pruner FROM ` + pruner},
		{`ALTER TABLE outbox_relay ENABLE ROW LEVEL SECURITY`, `ALTER TABLE outbox ENABLE ROW LEVEL SECURITY`,
			`ALTER TABLE outbox_pruner ENABLE ROW LEVEL SECURITY`},
		{`ALTER SEQUENCE IF EXISTS outbox_position_seq CACHE 20`, `DROP INDEX IF EXISTS outbox_position_idx`},
		{`DROP PUBLICATION IF EXISTS outbox_relay`, `DO $$ BEGIN ALTER PUBLICATION outbox_relay DROP TABLE outbox; EXCEPTION WHEN undefined_object THEN END $$`},
		{dropSlot, dropSlot, dropSlot + "; " + `ALTER ROLE $relay SET default_transaction_read_only = on`},
		{`DELETE FROM outbox_relay`, `DROP TABLE outbox_relay`, olderProgress, `DROP TABLE outbox_pruner`},
		{retypePosition, renamePosition, replacePosition},
	} {
		g.damage = append(g.damage, g.pick(0.25, "", dimension...)...)
	}
}
