package deploy_test

import (
	"net/http"
	"testing"
	"time"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/judge"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/timed"
)

const maxRolloutPause = 3 * time.Second

// A rollout starts a new relay, waits for its probe, and then stops an old one. The test bounds a duration, so it does not
// run beside this package's builds.
func TestRolloutUnderLoad(t *testing.T) {
	for _, option := range []string{"slot.recover=true", "mode=polling"} {
		t.Run(option, func(t *testing.T) {
			t.Parallel()
			d := deployment.New(t, deployment.Config{FakeKafka: true, Options: []string{option}})
			if option != "mode=polling" {
				d.CreateSlot()
			}
			d.ApplyDDL()
			start := func() *proctest.Relay {
				address := freeAddress(t)
				relay := d.Relay("-web.listen-address", address)
				if _, err := procs.WaitStatus(d.Context(), address, "/availablez", http.StatusOK); err != nil {
					t.Fatalf("%v\n%s", err, relay.Tail(10))
				}
				d.MustShell("outbox-relay -healthcheck.available -web.listen-address " + address)
				return relay
			}
			old := []*proctest.Relay{start(), start()}
			d.StartWriting()
			d.AwaitDelivery()
			for _, relay := range old {
				start()
				stopping := time.Now()
				relay.Stop(t)
				// Only a successor can deliver an event that is written after the exit.
				id := deployment.Query[string](d, d.InsertSQL()+" RETURNING id::text")
				if err := d.Consumer.WaitFor(d.Context(), []judge.Committed{{ID: id}}); err != nil {
					t.Fatal(err)
				}
				timed.AtMost(t, "the pause in delivery", time.Since(stopping), maxRolloutPause)
				d.AwaitDelivery()
			}
			if err := d.Judge().ExactlyOnce(); err != nil {
				t.Error(err)
			}
		})
	}
}
