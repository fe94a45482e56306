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

	o.set("ID", "59a42efd-b015-44a9-9dde-cb36d9002425")
	if output, _ := o.Shell(o.variables + s.blocks[0].text); strings.Contains(output, "headers") {
		t.Errorf("the search for an unknown id printed:\n%s", output)
	}
}

// Of one order's events, Kafka has deleted the first, both topics have the next, and the last are written after the resend.
func TestAddConsumer(t *testing.T) {
	t.Parallel()
	const deleted, resent, later = 3, 5, 2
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

	kafkatest.Topic(t, cluster, live, 1)
	o.writeOrderEvents("order", 1, resent)
	kafkatest.Read(t, o.Brokers(), kafkatest.Count(resent), live)
	o.Await(`SELECT done >= (SELECT max(position) FROM outbox WHERE aggregatetype = $1) FROM outbox_relay`, o.AggregateType("order"))
	admin := kadm.NewClient(kafkatest.NewClient(t, cluster))
	var start kadm.Offsets
	start.AddOffset(live, 0, deleted, -1)
	responses, err := admin.DeleteRecords(o.Context(), start)
	o.must(err)
	o.must(responses.Error())

	o.requireOutput(fmt.Sprint(resent, " delivered, 0 dead-lettered"))
	o.writeOrderEvents("order", resent+1, resent+later)
	first := kafkatest.Read(t, o.Brokers(), kafkatest.Count(resent), separate)[0]
	if _, err := time.Parse(time.RFC3339, kafkatest.Header(first, "createdAt")); err != nil || kafkatest.Header(first, "eventType") == "" {
		t.Errorf("the resent record has the headers %s", first.Headers)
	}
	o.bill(db, resent, kgo.ConsumerGroup(group), kgo.ConsumeTopics(separate))
	o.find(o.next(), fmt.Sprintf(`(?s)CURRENT-OFFSET +LOG-END-OFFSET.*%s +\d+ +%[2]d +%[2]d `, regexp.QuoteMeta(separate), resent))
	o.bill(db, resent-deleted+later, kgo.ConsumerGroup(group))
	o.next()
	o.requireAllExecuted()

	if got, want := deployment.Query[string](o.Deployment, `SELECT concat_ws(' ', events, cents, state) FROM invoices`), "7 70 v7"; got != want {
		t.Errorf("the invoice is %q, want %q", got, want)
	}
	ends, err := admin.ListEndOffsets(o.Context(), live)
	o.must(err)
	if end, _ := ends.Lookup(live, 0); end.Offset != resent+later {
		t.Errorf("the live topic has received %d records, want %d", end.Offset, resent+later)
	}
}
