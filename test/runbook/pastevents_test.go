package runbook_test

import (
	"database/sql"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outbox-relay/outbox-relay/examples/orders/billing"
	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/judge"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
	"github.com/outbox-relay/outbox-relay/test/harness/need"
)

const (
	prunedEvent = "After the row is pruned"
	newConsumer = "Adding a consumer that needs past events"
)

// The application keeps writing, so the search must end at the end of the topic and not wait for a pause.
func TestFindPrunedEvent(t *testing.T) {
	t.Parallel()
	need.Tool(t, "kcat")
	s := pageSection(t, "auditing.md", prunedEvent)
	o := newOperator(t, s, deployment.Config{})
	id := o.write("pruned", 1, 0)
	o.awaitEvent(id)
	o.Pruner("-interval=1s")
	o.Await(`SELECT NOT EXISTS (SELECT FROM outbox WHERE aggregateid = 'pruned')`)
	if output, code := o.Shell(relayCommand + ` -verify "id = '` + id + `'"`); code != 2 {
		t.Errorf("exit code %d for a pruned row:\n%s", code, output)
	}

	records := o.Consumer.Records()
	want := records[slices.IndexFunc(records, func(r judge.Record) bool { return r.ID == id })]
	o.set("BROKERS", kafkatest.Shared(t).Bootstrap())
	o.set("TOPIC", want.Topic)
	o.set("ID", id)
	o.requireOutput(fmt.Sprintf("partition %d, offset %d, timestamp 1", want.Partition, want.Offset))

	o.set("ID", id[:8]) // another id may begin with the one that is searched
	if output, _ := o.Shell(o.variables + s.blocks[0].text); strings.Contains(output, "headers") {
		t.Errorf("the search for an unknown id printed:\n%s", output)
	}
}

// Of one order's events, Kafka has deleted the first, both topics have the next, and the last are written after the resend.
// Another order's partition has expired nothing, and its first events are pruned from the table.
func TestAddConsumer(t *testing.T) {
	t.Parallel()
	const deleted, resent, later, pruned = 3, 5, 2, 2
	o := newProduction(t)
	o.installKafkaTools()
	cluster, live, group := kafkatest.Shared(t), o.Topic("order"), o.AggregateType("billing")
	separate := "again." + live
	o.pending = o.localBlocks(pageSection(t, "recipes.md", newConsumer))
	names := strings.NewReplacer("'order'", "'"+o.AggregateType("order")+"'", "--group billing", "--group "+group)
	for i := range o.pending {
		o.pending[i].text = names.Replace(o.pending[i].text)
	}
	db, err := sql.Open("pgx", o.AdminURL())
	o.must(err)
	defer func() { o.must(db.Close()) }()
	o.must(billing.CreateTables(o.Context(), db))

	kafkatest.Topic(t, cluster, live, 12)
	o.writeOrderEvents("order", 1, resent)
	expiring := kafkatest.Read(t, o.Brokers(), kafkatest.Count(resent), live)[0].Partition
	o.Exec(`BEGIN; SET LOCAL session_replication_role = replica; INSERT INTO outbox (aggregatetype, aggregateid, type, payload, headers)
		SELECT aggregatetype, '43', type, payload || '{"order": "43"}', headers FROM outbox WHERE aggregateid = '42' ORDER BY position; COMMIT`)
	for _, record := range kafkatest.Read(t, o.Brokers(), kafkatest.Count(2*resent), live) {
		if string(record.Key) == "43" && record.Partition == expiring {
			t.Fatal("both orders are in one partition")
		}
	}
	o.Await(`SELECT done >= (SELECT max(position) FROM outbox WHERE aggregatetype = $1) FROM outbox_relay`, o.AggregateType("order"))
	admin := kadm.NewClient(kafkatest.NewClient(t, cluster))
	var start kadm.Offsets
	start.AddOffset(live, expiring, deleted, -1)
	responses, err := admin.DeleteRecords(o.Context(), start)
	o.must(err)
	o.must(responses.Error())

	o.Exec(`DELETE FROM outbox WHERE aggregateid = '43' AND (headers ->> 'sequence')::int <= $1`, pruned)
	const inTable = 2*resent - pruned

	o.next() // the offsets
	o.requireOutput(fmt.Sprint(inTable, " delivered, 0 dead-lettered"))
	o.writeOrderEvents("order", resent+1, resent+later)
	first := kafkatest.Read(t, o.Brokers(), kafkatest.Count(inTable), separate)[0]
	if _, err := time.Parse(time.RFC3339, kafkatest.Header(first, "createdAt")); err != nil || kafkatest.Header(first, "eventType") == "" {
		t.Errorf("the resent record has the headers %s", first.Headers)
	}
	o.bill(db, inTable, kgo.ConsumerGroup(group), kgo.ConsumeTopics(separate))
	o.find(o.next(), fmt.Sprintf(`(?s)CURRENT-OFFSET +LOG-END-OFFSET.*%s +\d+ +%[2]d +%[2]d `, regexp.QuoteMeta(separate), resent))
	o.bill(db, later, kgo.ConsumerGroup(group))
	o.next()
	o.requireAllExecuted()

	if got, want := deployment.Query[string](o.Deployment, `SELECT string_agg(concat_ws(' ', events, cents, state), ', ' ORDER BY events DESC) FROM invoices`), "7 70 v7, 3 30 v5"; got != want {
		t.Errorf("the invoices are %q, want %q", got, want)
	}
	ends, err := admin.ListEndOffsets(o.Context(), live)
	o.must(err)
	if end, _ := ends.Lookup(live, expiring); end.Offset != resent+later {
		t.Errorf("the live topic has received %d records, want %d", end.Offset, resent+later)
	}
}
