package runbook_test

import (
	"context"
	"database/sql"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	_ "github.com/jackc/pgx/v5/stdlib" // the driver of the example's consumer
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outbox-relay/outbox-relay/examples/orders/billing"
	"github.com/outbox-relay/outbox-relay/internal/base/shell"
	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkaserver"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
)

// TestRecipes executes docs/recipes.md. The recipes run in the page's order on one production setup, which the last one removes.
func TestRecipes(t *testing.T) {
	t.Parallel()
	o := newProduction(t)
	o.installKafkaTools()
	recipes := map[string]func(){
		"Adding an aggregate type":          o.addAggregateType,
		"Replaying events for one consumer": o.replayForOneConsumer,
		"Partitioning an existing outbox":   o.partitionOutbox,
		"Renaming a relay":                  o.renameRelay,
		"Removing the relay":                o.removeRelay,
	}
	for _, s := range readPage(t, "../../docs/recipes.md") {
		if s.heading == newConsumer { // TestAddConsumer deletes records, which would fail the audits of the later recipes
			continue
		}
		o.pending = o.localBlocks(s)
		if recipe := recipes[s.heading]; recipe != nil {
			recipe()
			delete(recipes, s.heading)
		}
		o.requireAllExecuted()
	}
	for heading := range recipes {
		t.Errorf("the page has no section %q", heading)
	}
}

// localBlocks returns a section's blocks with the test's names, for one broker.
func (o *production) localBlocks(s *section) (blocks []block) {
	local := strings.NewReplacer(
		"outbox.event.", o.Topic(""),
		"shop-outbox", o.AggregateType("shop-outbox"),
		"--replication-factor 3", "--replication-factor 1",
		"min.insync.replicas=2", "min.insync.replicas=1",
		"'2s'", "'1min'", // timeouts that a loaded machine can miss
		"'15s'", "'1min'",
	)
	for _, b := range s.blocks {
		b.text = local.Replace(b.text)
		blocks = append(blocks, b)
	}
	return blocks
}

func (o *production) installKafkaTools() {
	jars, err := kafkaserver.Fetch(o.Context())
	o.must(err)
	for script, class := range map[string]string{"kafka-topics.sh": "TopicCommand", "kafka-consumer-groups.sh": "consumer.group.ConsumerGroupCommand"} {
		o.variables += fmt.Sprintf("%s() { java -XX:TieredStopAtLevel=1 -cp %s org.apache.kafka.tools.%s \"$@\"; }\n",
			script, shell.Quote(filepath.Join(jars, "*")), class)
	}
	o.set("BROKERS", kafkatest.Shared(o.t).Bootstrap())
}

// writeOrderEvents writes numbered events of one order. They bypass the ledger, because the judge does not read their topic.
func (o *production) writeOrderEvents(aggregateType string, first, last int) {
	o.Exec(fmt.Sprintf(`BEGIN; SET LOCAL session_replication_role = replica;
		INSERT INTO outbox (aggregatetype, aggregateid, type, payload, headers)
		SELECT '%s', '42', 'Changed', jsonb_build_object('order', '42', 'state', 'v' || n, 'cents', 10), jsonb_build_object('sequence', n)
		FROM generate_series(%d, %d) n; COMMIT`, o.AggregateType(aggregateType), first, last))
}

func (o *production) addAggregateType() {
	cluster, topic, early := kafkatest.Shared(o.t), o.Topic("invoice"), o.Topic("early")
	// -check describes only some of the shared broker's topics, unless the prefix selects those of this test.
	ownTopics := "-check -route.topic.replacement " + shell.Quote(o.Topic("${routedByValue}"))
	o.pending[0].text = strings.Replace(o.pending[0].text, "-check", ownTopics, 1)
	kafkatest.Topic(o.t, cluster, early, 1) // as a consumer would have created it
	output := o.next()
	requireWords(o.t, output, "kafka.topic "+topic, "--alter --topic "+early+" --partitions 12")
	if strings.Contains(output, "--alter --topic "+topic) {
		o.t.Errorf("the new topic has too few partitions:\n%s", output)
	}
	o.pending[0].text = strings.Replace(o.pending[0].text, topic, early, 1)
	o.next()
	o.writeOrderEvents("invoice", 1, 1)
	kafkatest.Read(o.t, []string{cluster.Bootstrap()}, kafkatest.Count(1), topic)
	if output := o.MustShell(relayCommand + " " + ownTopics); strings.Contains(output, "--alter --topic "+early) {
		o.t.Errorf("the warning remains after the repair:\n%s", output)
	}
}

// The consumer is that of examples/orders, which uses both inbox tables.
func (o *production) replayForOneConsumer() {
	const events = 5
	db, err := sql.Open("pgx", o.AdminURL())
	o.must(err)
	defer func() { o.must(db.Close()) }()
	o.must(billing.CreateTables(o.Context(), db))
	o.Exec(`INSERT INTO inbox (consumer, event_id) VALUES ('shipping', gen_random_uuid());
		INSERT INTO inbox_position (consumer, aggregatetype, aggregateid, sequence) VALUES ('shipping', 'order', '42', 1)`)
	kafkatest.Topic(o.t, kafkatest.Shared(o.t), o.Topic("order"), 1)
	o.writeOrderEvents("order", 1, events)
	o.bill(db, events)
	o.Exec(`UPDATE invoices SET cents = -1, state = 'corrupt'`)

	o.set("CONSUMER_URL", o.AdminURL())
	o.requireOutput("NEW-OFFSET", o.Topic("order"))
	o.next()
	o.bill(db, events)
	const result = `SELECT concat_ws(' ', cents, state, (SELECT consumer FROM inbox JOIN inbox_position USING (consumer) WHERE consumer <> 'billing')) FROM invoices`
	if got, want := deployment.Query[string](o.Deployment, result), "50 v5 shipping"; got != want {
		o.t.Errorf("the invoice and the other consumer's inbox are %q, want %q", got, want)
	}
}

// bill runs the consumer until it has read this many events, and commits its offsets.
func (o *production) bill(db *sql.DB, events int, options ...kgo.Opt) {
	options = append([]kgo.Opt{kgo.ConsumeTopics(o.Topic("order"))}, options...)
	client, err := billing.NewClient([]string{kafkatest.Shared(o.t).Bootstrap()}, options...)
	o.must(err)
	defer client.Close()
	ctx, stop := context.WithCancel(o.Context())
	defer stop()
	o.must(billing.Consume(ctx, client, db, func(billing.Event, bool) {
		if events--; events == 0 {
			o.must(client.CommitUncommittedOffsets(ctx))
			stop()
		}
	}))
	if events != 0 {
		o.t.Fatalf("the consumer still waits for %d events", events)
	}
}

func (o *production) partitionOutbox() {
	o.Exec(`GRANT CREATE ON SCHEMA public TO shop`)
	_, err := o.pruner.Stop(o.Context())
	o.must(err)
	o.requireOutput("OK: all")
	o.requireSwapWaitsForDelivery(o.pending[0].text)
	o.requireSwapRejectsDeadLetters(o.pending[0].text)
	o.pending[0].text = strings.Replace(o.pending[0].text, "COMMIT;", "RESET ROLE; "+ledgerTrigger+"; COMMIT;", 1)
	o.next()
	o.AwaitWrites() // which are not published yet
	o.next()
	o.AwaitDelivery()
	o.requireOutput("OK: all")
	o.next()
	// The pruner must be able to create a partition.
	o.MustShell("outbox-pruner -config " + sharedConfig + " -once -partitions.ahead 8")
	o.Await(`SELECT count(*) >= 10 FROM pg_inherits WHERE inhparent = 'outbox'::regclass`)
	o.next()
	o.AwaitDelivery()
	o.MustShell(relayCommand + " -check")
	if report := o.RequireDelivered(); len(report.Repeated) > 0 {
		o.t.Errorf("events were sent again: %v", report.Repeated)
	}
}

// requireSwapWaitsForDelivery runs the script while no relay is running, and then starts the relays again.
func (o *production) requireSwapWaitsForDelivery(script string) {
	o.standby.Stop(o.t)
	o.relay.Stop(o.t)
	o.AwaitWrites()
	output, code := o.Shell(strings.Replace(script, "statement_timeout = '1min'", "statement_timeout = '1s'", 1))
	if code == 0 || !strings.Contains(output, "statement timeout") {
		o.t.Fatalf("exit code %d with undelivered rows:\n%s", code, output)
	}
	o.startRelays(relayCommand)
}

func (o *production) startRelays(command string) {
	start := block{text: command + " -web.listen-address 127.0.0.1:0"}
	o.startRelay(start)
	o.relay.AwaitSlot(o.t)
	o.standby = &proctest.Relay{Proc: o.startProgram(start)}
	o.standby.Listening(o.t).Await(o.t, 0, "waiting for the replication slot")
}

// requireSwapRejectsDeadLetters runs the script with an open dead letter, and then discards that event.
func (o *production) requireSwapRejectsDeadLetters(script string) {
	const invalidType = "not a topic"
	o.writeOrderEvents(invalidType, 1, 1)
	if output, code := o.Shell(script); code == 0 || !strings.Contains(output, "open dead letters") {
		o.t.Fatalf("exit code %d with an open dead letter:\n%s", code, output)
	}
	o.AwaitDelivery()
	o.Exec(`DELETE FROM outbox WHERE aggregatetype = $1`, o.AggregateType(invalidType))
	o.Await(`SELECT NOT bool_or(state ? 'dead') FROM outbox_relay`)
}

// renameRelay also renames it back, because the next recipe has the default name.
func (o *production) renameRelay() {
	there := o.take().text
	if output, code := o.Shell(there); code == 0 || !strings.Contains(output, "is active") {
		o.t.Fatalf("exit code %d beside a running relay:\n%s", code, output)
	}
	back := strings.NewReplacer("old=", "new=", "new=", "old=").Replace(there)
	o.StartWriting()
	for _, step := range []struct{ script, name string }{{there, "shop_relay"}, {back, "outbox_relay"}} {
		o.standby.Stop(o.t)
		o.relay.Stop(o.t)
		o.Await(`SELECT NOT active FROM pg_replication_slots`)
		o.AwaitWrites()
		o.MustShell(step.script)
		command := relayCommand + " -slot.name " + step.name
		o.MustShell(command + ` -setup -setup.url "$ADMIN_URL"`)
		o.startRelays(command)
		o.AwaitDelivery()
		o.MustShell("outbox-pruner -once -config " + sharedConfig + " -slot.name " + step.name)
	}
	if report := o.RequireDelivered(); len(report.Repeated) > 0 {
		o.t.Errorf("events were sent again: %v", report.Repeated)
	}
}

func (o *production) removeRelay() {
	const ownComment = "Our events."
	const rows = `SELECT count(*) FROM outbox`
	o.requireOutput("OK: all")
	o.Exec(deployment.Query[string](o.Deployment,
		`SELECT format('COMMENT ON TABLE outbox IS %L', $1 || E'\n' || obj_description('outbox'::regclass, 'pg_class'))`, ownComment))
	o.relay.Stop(o.t)
	o.standby.AwaitReady(o.t)
	o.Await(`SELECT EXISTS (SELECT FROM pg_replication_slots WHERE active) AND (SELECT bool_and(mode = 'replication') FROM outbox_relay)`)
	before, rowsBefore := deployment.Query[string](o.Deployment, remainsSQL), deployment.Query[int](o.Deployment, rows)
	output, code := o.Shell(o.pending[0].text)
	if after := deployment.Query[string](o.Deployment, remainsSQL); code == 0 || after != before {
		o.t.Fatalf("with a forgotten standby: exit code %d, and %q became %q\n%s", code, before, after, output)
	}

	o.standby.Stop(o.t)
	o.Await(noRelaySessionsSQL)
	// The script can be repeated after a failure.
	o.Exec(`CREATE VIEW obstacle AS TABLE outbox_relay`)
	output, _ = o.Shell(o.pending[0].text)
	requireWords(o.t, output, "view obstacle depends")
	o.Exec(`DROP VIEW obstacle`)
	o.next()
	o.next() // the publication and the role
	if left, kept := deployment.Query[string](o.Deployment, remainsSQL), deployment.Query[int](o.Deployment, rows); left != ownComment || kept != rowsBefore {
		o.t.Errorf("%q remains, and the outbox has %d of %d rows", left, kept, rowsBefore)
	}
	o.next()
	topics, err := kadm.NewClient(kafkatest.NewClient(o.t, kafkatest.Shared(o.t))).ListTopics(o.Context())
	o.must(err)
	for _, name := range topics.Names() {
		if strings.HasPrefix(name, o.AggregateType("shop-outbox")) {
			o.t.Errorf("the topic %s remains", name)
		}
	}
}
