package recovery_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/faultproxy"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// With a full queue, no Kafka and no SQL, a leader cannot tell a busy database from a proxy that has lost it.
func TestDeliveryWaitsForSQLAfterAKafkaOutage(t *testing.T) {
	t.Parallel()
	const walsenderSQL = `SELECT coalesce(active_pid, 0) FROM pg_replication_slots`
	const reason = "sending is paused until an SQL query proves that this relay still leads"
	d := deployment.Recommended(t, deployment.Config{FakeKafka: true, Options: []string{"max.queue.size=8"}})
	relay, path := relayBehindProxy(t, d)
	awaitMode(t, relay, "replication")
	d.StartWriting()
	d.AwaitDelivery()
	walsender := deployment.Query[int](d, walsenderSQL)

	d.SetKafkaDown(true)
	relay.AwaitRed(t, deployment.Timeout, "the queue is full")
	d.StopWriting()
	path.SetSQL(faultproxy.Faults{Stall: true})
	relay.AwaitRed(t, deployment.Timeout, reason)
	d.SetKafkaDown(false)
	wait.Until(t, deployment.Timeout, "/readyz no longer blames Kafka", func(context.Context) error {
		if reasons := relay.Get(t, "/readyz"); !strings.Contains(reasons, reason) || strings.Contains(reasons, "broker") {
			return errors.New(reasons)
		}
		return nil
	})
	relay.AwaitUnacked(t, 8)

	path.Heal()
	if err := d.RequireDelivered().ExactlyOnce(); err != nil {
		t.Error(err)
	}
	relay.AwaitReady(t)
	if now := deployment.Query[int](d, walsenderSQL); now != walsender {
		t.Errorf("the relay lost its session: the slot had walsender %d, and now has %d", walsender, now)
	}
}
