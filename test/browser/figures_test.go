package browser_test

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/outbox-relay/outbox-relay/test/browser"
	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
	"github.com/outbox-relay/outbox-relay/test/harness/load"
	"github.com/outbox-relay/outbox-relay/test/harness/timed"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

func TestStandbyNoticesAFrozenBroker(t *testing.T) {
	t.Parallel()
	tab := browser.Open(t)
	d := deployment.Recommended(t, deployment.Config{FakeKafka: true})
	d.Relay().AwaitSlot(t)
	standby := d.Relay()
	watch(t, tab, standby)
	tab.AwaitText(t, "#detail", "This relay can take over.")

	thaw, frozenAt := d.FreezeKafka(), time.Now()
	tab.AwaitText(t, "#title", "Standing by, but cannot take over.")
	timed.AtMost(t, "noticing a frozen broker", time.Since(frozenAt), 11*time.Second)
	requireProbe(t, tab, standby, "/availablez", "no broker has responded for 5s")
	awaitState(t, tab, "Standing by, but cannot take over.")
	thaw()
	tab.AwaitText(t, "#detail", "This relay can take over.")
}

func TestLagOfPollingIncludesATakeover(t *testing.T) {
	t.Parallel()
	d := deployment.Recommended(t, deployment.Config{FakeKafka: true, Options: []string{"mode=polling"}})
	leader := d.Relay("-lease.duration=10s").Streaming(t)
	standby := d.Relay().Listening(t)
	standby.Await(t, 0, "waiting for the lease")
	leader.Kill(t)
	insert(d, d.AggregateType("public"), 1)
	wait.Until(t, deployment.Timeout, "the standby has delivered the event", func(context.Context) error {
		var s struct {
			Delays struct{ Events, Seconds float64 }
		}
		must(t, json.Unmarshal([]byte(standby.Get(t, "/status")), &s))
		if s.Delays.Events == 0 {
			return fmt.Errorf("the delays are %+v", s.Delays)
		}
		if s.Delays.Seconds < 2 { // the lease had at least six seconds left
			t.Errorf("the latency is %.3f s", s.Delays.Seconds)
		}
		return nil
	})
}

func TestLagIsUnknownUntilABacklogIsRead(t *testing.T) {
	t.Parallel()
	d := deployment.Recommended(t, deployment.Config{FakeKafka: true})
	relay := d.Relay()
	relay.AwaitSlot(t)
	relay.Stop(t)
	d.Exec(`CREATE TABLE other AS SELECT generate_series(1, 400000)`)
	insert(d, d.AggregateType("public"), 1)
	relay = d.Relay().Listening(t)
	wait.Until(t, deployment.Timeout, "the relay is up to date", func(ctx context.Context) error {
		s := statusOf(t, relay)
		if s.Summary.Title != "Streaming." {
			return fmt.Errorf("the status is %+v", s)
		}
		if written, _ := d.Consumer.Written(ctx); written == 0 && s.Summary.Detail == "No events in flight." {
			t.Error("the page says that nothing is waiting")
		}
		return nil
	})
}

func TestMissingTopicBeyondTheLimitOfLabels(t *testing.T) {
	t.Parallel()
	tab := browser.Open(t)
	d := deployment.Recommended(t, deployment.Config{Schemas: []string{"public", "second"}})
	watch(t, tab, d.Relay("-metrics.max-topics=1"))
	insert(d, d.AggregateType("public"), 1)
	tab.AwaitText(t, "#events", d.Topic("public"))
	awaitState(t, tab, "Streaming.")
	missing := d.AggregateType("missing")
	insert(d, missing, 3)
	tab.AwaitText(t, "#stuck", load.Topic(missing)+" 3 ")
	insert(d, d.AggregateType("second"), 1)
	tab.AwaitText(t, "#detail", "Other topics are flowing")
	awaitState(t, tab, "Events of 1 topic are stuck.")
}

func TestStandbyShowsTheLeadersDeadLetter(t *testing.T) {
	t.Parallel()
	topic := kafkatest.UniquePrefix(t) + "dead"
	d := deployment.Recommended(t, deployment.Config{Options: []string{"errors.tolerance=all", "errors.deadletterqueue.topic.name=" + topic}})
	d.Relay().AwaitSlot(t)
	standby := d.Relay().Listening(t)
	standby.Await(t, 0, "waiting for the replication slot")
	insert(d, "not a topic name", 1)
	id := deployment.Query[string](d, `SELECT id::text FROM outbox`)
	wait.Until(t, deployment.Timeout, "the standby names the dead letter", func(context.Context) error {
		if s := statusOf(t, standby); !strings.Contains(s.Summary.Advice, id) {
			return fmt.Errorf("the status is %+v", s)
		}
		return nil
	})
}
