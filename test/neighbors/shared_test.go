package neighbors_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

const createOrders = `CREATE TABLE orders (id int PRIMARY KEY, state text)`

// neighborhood is a service that takes over a connector's role, slot and publication, which others use too.
type neighborhood struct {
	*service
	billing   *deployment.Deployment // a second service, in another database of the server
	warehouse *pgtest.DB             // it subscribes to the publication
	kafka     *kadm.Client
	own       string   // the service's topic
	others    []string // other teams' topics
	orders    int      // written so far
}

func newNeighborhood(t *testing.T) *neighborhood {
	t.Helper()
	cluster, prefix := kafkatest.Shared(t), kafkatest.UniquePrefix(t)
	n := &neighborhood{billing: deployment.Recommended(t, deployment.Config{}), kafka: kadm.NewClient(kafkatest.NewClient(t, cluster))}
	n.service = newService(t, pgtest.CreateDB(t, n.billing.Server), cluster.Bootstrap(),
		"publication.name=dbz_publication", "slot.recover=true", "route.topic.replacement=${routedByValue}",
		"topic.creation.enable=true", "topic.creation.default.partitions=12")
	n.own, n.others = prefix+"order", []string{prefix + "connect-configs", prefix + "payments"}
	for _, topic := range append([]string{n.own}, n.others...) {
		kafkatest.Topic(t, cluster, topic, 1)
	}
	n.exec(`CREATE ROLE $db LOGIN REPLICATION`, createOutbox, createOrders, `GRANT SELECT ON outbox, orders TO $db`,
		`CREATE PUBLICATION dbz_publication FOR ALL TABLES`, createSlot("$db"), createSlot("orders_connector"), createSlot("warehouse"))
	n.exec(`CREATE DATABASE warehouse`) // it goes with the server, because its subscription would prevent DROP DATABASE
	n.warehouse = &pgtest.DB{Server: n.billing.Server, Name: "warehouse", DSN: n.billing.Server.DSN("warehouse")}
	n.warehouse.Exec(t, createOutbox+"; "+createOrders)
	n.warehouse.Exec(t, fmt.Sprintf(`CREATE SUBSCRIPTION warehouse CONNECTION 'host=127.0.0.1 port=%d user=%s dbname=%[2]s' PUBLICATION dbz_publication
		WITH (create_slot = false, copy_data = false)`, n.billing.Server.Port(), n.db.Name))
	n.billing.Relay().Streaming(t).AwaitSlot(t)
	n.billing.StartWriting()
	return n
}

// describe returns what belongs to the neighbors, or what they share with the service.
func (n *neighborhood) describe() string {
	n.t.Helper()
	text := queryText(n.t, n.db, `SELECT concat_ws(E'\n',
		(SELECT jsonb_agg(p) FROM pg_publication p),
		(SELECT jsonb_agg(r ORDER BY rolname) FROM pg_authid r),
		(SELECT jsonb_agg(f) FROM pg_file_settings f),
		(SELECT concat(relnatts, relacl) FROM pg_class WHERE relname = 'orders'),
		(SELECT string_agg(slot_name, ' ' ORDER BY slot_name) FROM pg_replication_slots
			WHERE slot_name IN ('outbox_relay', 'orders_connector', 'warehouse') AND wal_status = 'reserved'))`)
	offsets, err := n.kafka.ListEndOffsets(n.t.Context(), n.others...)
	if err != nil {
		n.t.Fatal(err)
	}
	return fmt.Sprintln(text, offsets)
}

// requireWorking requires that the subscription, the other connector and the second service each receive new changes.
func (n *neighborhood) requireWorking() {
	n.t.Helper()
	n.orders++
	n.exec(fmt.Sprintf(`INSERT INTO orders VALUES (%[1]d, 'new'), (-%[1]d, 'new'); UPDATE orders SET state = 'paid' WHERE id = %[1]d;
		DELETE FROM orders WHERE id = -%[1]d`, n.orders))
	await(n.t, n.warehouse, fmt.Sprintf(`SELECT count(*) = %d AND bool_and(state = 'paid') FROM orders`, n.orders))
	// A change of pgoutput begins with its kind and the OID of its table.
	changes := queryText(n.t, n.db, `SELECT string_agg(kind, '') FROM
		pg_logical_slot_get_binary_changes('orders_connector', NULL, NULL, 'proto_version', '1', 'publication_names', 'dbz_publication'),
		chr(get_byte(data, 0)) kind WHERE kind IN ('I', 'U', 'D') AND substr(data, 2, 4) = oidsend('orders'::regclass)`)
	if changes != "IIUD" {
		n.t.Errorf("the other connector received %s, want IIUD", changes)
	}
	n.billing.AwaitDelivery()
}

// extendWarehouse follows the warnings of the setup.
func (n *neighborhood) extendWarehouse() {
	n.t.Helper()
	n.warehouse.Exec(n.t, `ALTER TABLE outbox ADD position bigint; `+queryText(n.t, n.db, `
		SELECT string_agg(format('CREATE TABLE %s (%s, %s)', conrelid::regclass, columns, pg_get_constraintdef(oid)), '; ')
		FROM pg_constraint, LATERAL (SELECT string_agg(format('%I %s', attname, format_type(atttypid, atttypmod)), ', ') AS columns
			FROM pg_attribute WHERE attrelid = conrelid AND attnum > 0) a
		WHERE contype = 'p' AND conrelid IN ('outbox_relay'::regclass, 'outbox_pruner'::regclass)`))
	n.exec(`GRANT SELECT ON outbox_relay, outbox_pruner TO $db`)
	n.warehouse.Exec(n.t, `ALTER SUBSCRIPTION warehouse REFRESH PUBLICATION`)
}

func (n *neighborhood) writeEvent() {
	n.t.Helper()
	n.exec(`INSERT INTO outbox (aggregatetype, aggregateid, payload) VALUES ('` + n.own + `', '1', '{}')`)
}

func TestNeighborsWorkFromTheSetupToTheRemoval(t *testing.T) {
	t.Parallel()
	n := newNeighborhood(t)
	n.writeEvent()
	n.requireWorking()
	before := n.describe()
	brokers := strings.Split(kafkatest.Shared(t).Bootstrap(), ",")
	foreignTopic := strings.Join(append(n.others, n.billing.Topic("public")), "|")

	out := n.run(relay+" -check", 2)
	requireLines(t, out, `other_readers .*dbz_publication also includes the tables`, `other_readers .*dbz_publication also includes the column position`,
		`repair: OUTBOX_RELAY_SETUP_URL="\$ADMIN_URL" outbox-relay .* -setup`)
	requireNoLine(t, out, foreignTopic)
	out = n.run(setup, 0)
	requireNoLine(t, out, "give it a publication") // which could not decode the changes that the setup has just made
	requireLines(t, out, `^warning .*dbz_publication also includes the new public\.outbox_relay, public\.outbox_pruner`,
		`^warning .*dbz_publication also includes .* columns of public\.outbox`, `^done`)
	n.extendWarehouse()
	n.requireWorking()

	out = n.run(relay+" -check", 0)
	requireLines(t, out, `max_slot_wal_keep_size .*every slot of the server.*orders_connector, outbox_relay, warehouse.*ALTER SYSTEM`,
		`--alter --topic `+n.own+` --partitions 12`)
	requireNoLine(t, out, foreignTopic+"|other_readers")

	running := n.startRelay()
	await(t, n.db, `SELECT bool_and(checkpoint_at IS NOT NULL) FROM outbox_relay`)
	n.writeEvent()
	n.writeEvent()
	kafkatest.Read(t, brokers, kafkatest.Count(3), n.own)
	n.requireWorking()

	const replicatedDeletes = `(warehouse.*deletes the pruned rows there|deletes the pruned rows there.*warehouse)`
	requireLines(t, n.run(pruner+" -check", 0), replicatedDeletes)
	pruning := n.startPruner("-retention", "0s", "-interval", "1s")
	await(t, n.db, `SELECT count(*) < 3 FROM outbox`)
	if code, err := pruning.Stop(n.billing.Context()); code != 0 || err != nil {
		t.Fatalf("the pruner exited with %d, %v", code, err)
	}
	requireLines(t, pruning.Stderr()+pruning.Stdout(), replicatedDeletes)
	n.requireWorking()

	names := strings.NewReplacer("slot=outbox_relay", "slot=$db", "role=outbox_relay", "role=$db", "slot_name = 'outbox_relay'", "slot_name = '$db'")
	n.run(names.Replace(blocks(t, "docs/recovery.md", "Draining the slot")[0]), 0)
	running.Stop(t)
	await(t, n.db, `SELECT NOT EXISTS (SELECT FROM pg_stat_activity WHERE datname = current_database() AND application_name ~ '^outbox-')`)
	n.run(names.Replace(blocks(t, "docs/recipes.md", "Removing the relay")[1]), 0)
	await(t, n.db, `SELECT to_regclass('outbox_relay') IS NULL AND NOT EXISTS (SELECT FROM pg_replication_slots WHERE slot_name = current_database())`)

	n.requireWorking()
	n.billing.RequireDelivered()
	if after := n.describe(); after != before {
		t.Errorf("the neighbors had\n%s\nand have\n%s", before, after)
	}
}
