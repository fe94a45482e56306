package browser_test

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/browser"
	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/faultproxy"
	"github.com/outbox-relay/outbox-relay/test/harness/freeport"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
	"github.com/outbox-relay/outbox-relay/test/harness/load"
)

func TestStuckTopics(t *testing.T) {
	for name, test := range map[string]struct {
		option, title, others string
	}{
		"streaming":    {"-mode=replication", "Streaming.", "Other topics are flowing"},
		"polling":      {"-mode=polling", "Polling.", "Other topics are flowing"},
		"exactly once": {"-transactional.id=page", "Streaming.", "all other topics wait"},
	} {
		t.Run(name, func(t *testing.T) {
			tab := browser.Open(t)
			d := deployment.Recommended(t, deployment.Config{})
			relay := d.Relay(test.option)
			watch(t, tab, relay)
			healthy, first, second := d.AggregateType("public"), d.AggregateType("missing1"), d.AggregateType("missing2")
			insert(d, healthy, 1)
			tab.AwaitText(t, "#events", load.Topic(healthy))
			awaitState(t, tab, test.title)

			insert(d, first, 3)
			insert(d, second, 2)
			awaitState(t, tab, "Events of 2 topics are stuck.")
			tab.AwaitText(t, "#stuck", load.Topic(first)+" 3 ")
			tab.AwaitText(t, "#stuck", load.Topic(second)+" 2 ")
			requireProbe(t, tab, relay, "/readyz", "the brokers have")
			insert(d, healthy, 1)
			tab.AwaitText(t, "#detail", test.others)
			if name == "exactly once" {
				awaitState(t, tab, "Events of 3 topics are stuck.")
			}

			kafkatest.Topic(t, kafkatest.Shared(t), load.Topic(first), 1)
			kafkatest.Topic(t, kafkatest.Shared(t), load.Topic(second), 1)
			tab.Await(t, `document.body.dataset.tone === "good" && document.querySelector("#stuck").hidden`)
		})
	}
}

func TestStandbyThatCannotTakeOver(t *testing.T) {
	tab := browser.Open(t)
	d := deployment.Recommended(t, deployment.Config{FakeKafka: true})
	d.Relay().AwaitSlot(t)
	standby := d.Relay("-bootstrap.servers", freeport.Refusing(t))
	watch(t, tab, standby)
	awaitState(t, tab, "Standing by, but cannot take over.")
	requireProbe(t, tab, standby, "/availablez", "standby cannot take over: connect to Kafka")
	tab.AwaitText(t, "#advice", "-check")
}

func TestPostgreSQLFreezesAndGoesDown(t *testing.T) {
	tab := browser.Open(t)
	d := deployment.Recommended(t, deployment.Config{FakeKafka: true})
	link, _ := faultproxy.Before(t, d.AdminURL())
	relay := d.Relay("-database.url", "postgres://outbox_relay@"+link.Addr()+"/"+deployment.DB(d.Server).Name+"?sslmode=disable")
	relay.AwaitSlot(t)
	watch(t, tab, relay)
	awaitState(t, tab, "Streaming.")

	link.SetBoth(faultproxy.Faults{Stall: true})
	awaitState(t, tab, "PostgreSQL is not responding.")
	tab.AwaitText(t, "#detail", "cannot tell how many events are waiting")
	tab.AwaitText(t, "#lag", "unknown")

	link.Heal()
	link.Refuse(true)
	link.Cut(faultproxy.RST)
	awaitState(t, tab, "No connection to PostgreSQL.")
	tab.AwaitText(t, "#advice", "docs/runbook.md#")

	link.Refuse(false)
	tab.Await(t, `document.body.dataset.tone === "good"`)
}

func TestProblemThatKeepsASessionFromStarting(t *testing.T) {
	tab := browser.Open(t)
	d := deployment.Recommended(t, deployment.Config{FakeKafka: true})
	relay := d.Relay()
	relay.AwaitSlot(t)
	watch(t, tab, relay)
	d.Exec(`ALTER SYSTEM SET synchronous_standby_names = '*'`)
	d.Exec(`SELECT pg_reload_conf()`)
	awaitState(t, tab, "Waiting for a setting to change.")
	requireProbe(t, tab, relay, "/readyz", "synchronous_standby_names")
}

func TestOpenDeadLetterAfterARestart(t *testing.T) {
	tab := browser.Open(t)
	topic := kafkatest.UniquePrefix(t) + "dead"
	d := deployment.Recommended(t, deployment.Config{Options: []string{"errors.tolerance=all", "errors.deadletterqueue.topic.name=" + topic}})
	relay := d.Relay()
	relay.AwaitSlot(t)
	watch(t, tab, relay)
	insert(d, "not a topic name", 1)
	tab.AwaitText(t, "#title", "Streaming, with 1 open dead letter.")
	relay.Stop(t)

	watch(t, tab, d.Relay())
	awaitState(t, tab, "Streaming, with 1 open dead letter.")
	tab.AwaitText(t, "#advice", "the dead-letter topic "+topic)
	tab.AwaitText(t, "#advice", "Its id is "+deployment.Query[string](d, `SELECT id::text FROM outbox`))
	tab.AwaitText(t, "#advice", "To discard an event")
}

func TestSchemaRegistryOutage(t *testing.T) {
	tab := browser.Open(t)
	registry := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) }))
	defer registry.Close()
	d := deployment.Recommended(t, deployment.Config{FakeKafka: true})
	relay := d.Relay("-value.converter=avro", "-value.converter.schema.registry.url="+registry.URL)
	relay.AwaitSlot(t)
	watch(t, tab, relay)
	insert(d, d.AggregateType("public"), 2)
	awaitState(t, tab, "The schema registry is unavailable.")
	requireProbe(t, tab, relay, "/readyz", "has been unavailable for")
}

func TestSnapshotThatKafkaInterrupts(t *testing.T) {
	tab := browser.Open(t)
	d := deployment.BeforeSetup(t, deployment.Config{
		FakeKafka: true,
		Table:     `CREATE TABLE outbox (` + deployment.Columns + `, PRIMARY KEY (id))`,
		Options:   []string{"snapshot.mode=initial"},
	})
	insert(d, d.AggregateType("public"), 50)
	d.SetUp()
	accept := d.RejectRecords()
	watch(t, tab, d.Relay())
	awaitState(t, tab, "Relaying a snapshot.")
	awaitState(t, tab, "Events of 1 topic are stuck.")
	tab.AwaitText(t, "#stuck", d.Topic("public")+" 50 unknown")
	accept()
	awaitState(t, tab, "Streaming.")
}

func TestLostSlotIsRecovered(t *testing.T) {
	tab := browser.Open(t)
	d := deployment.Recommended(t, deployment.Config{FakeKafka: true})
	relay := d.Relay()
	relay.AwaitSlot(t)
	watch(t, tab, relay)
	insert(d, d.AggregateType("public"), 1)
	tab.AwaitText(t, "#slot", "Recovery checkpoint")

	// An open transaction keeps PostgreSQL from creating the new slot, so the recovery lasts.
	blocker := d.Connect()
	if _, err := blocker.Exec(d.Context(), `BEGIN; SELECT pg_current_xact_id()`); err != nil {
		t.Fatal(err)
	}
	d.DropSlot()
	awaitState(t, tab, "Recovering the slot.")
	if _, err := blocker.Exec(d.Context(), `COMMIT`); err != nil {
		t.Fatal(err)
	}
	awaitState(t, tab, "Streaming.")
	tab.AwaitText(t, "#slot", "(slot_missing)")
}
