package database_test

import (
	"context"
	"encoding/json"
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/need"
	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// withSkewedClock returns a deployment whose PostgreSQL server has a clock that is ahead by skew.
// libfaketime would not do: a signal handler can read the true time there, which makes PostgreSQL's timeouts expire early.
func withSkewedClock(t *testing.T, skew time.Duration) *deployment.Deployment {
	t.Helper()
	need.FullSuite(t, "datefudge")
	libraries, err := filepath.Glob("/usr/lib/*/datefudge/datefudge.so")
	if err != nil || len(libraries) == 0 {
		need.Missing(t, "datefudge is not installed; Debian has it in the package datefudge")
	}
	env := []string{"LD_PRELOAD=" + libraries[0], fmt.Sprintf("DATEFUDGE=%.0f", -skew.Seconds())} // the seconds to subtract
	d := deployment.Recommended(t, deployment.Config{Server: pgserver.Config{Env: env}, FakeKafka: true})
	if actual := time.Until(deployment.Query[time.Time](d, `SELECT clock_timestamp()`)); (actual - skew).Abs() > time.Minute {
		t.Fatalf("the server's clock is ahead by %s, want %s", actual, skew)
	}
	return d
}

// eventAges is the part of /status that depends on commit times.
type eventAges struct {
	Unacked struct {
		Oldest time.Time `json:"oldest"`
	} `json:"unacked"`
	Delays struct {
		Events  int     `json:"events"`
		Seconds float64 `json:"seconds"`
	} `json:"delays"`
}

func awaitAges(t *testing.T, relay *proctest.Relay, what string, wanted func(eventAges) bool) (ages eventAges) {
	t.Helper()
	wait.Until(t, deployment.Timeout, what, func(context.Context) error {
		err := json.Unmarshal([]byte(relay.Get(t, "/status")), &ages)
		if err == nil && !wanted(ages) {
			err = fmt.Errorf("the status has %+v", ages)
		}
		return err
	})
	return ages
}

// A server that is behind made every event look late, and one that is ahead hid a stall.
func TestEventAgesDoNotDependOnTheServersClock(t *testing.T) {
	t.Parallel()
	const tolerance = time.Second
	for name, skew := range map[string]time.Duration{"behind": -5 * time.Minute, "ahead": 5 * time.Minute} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := withSkewedClock(t, skew)
			relay := d.Relay("-ready.max-age=3s").Listening(t)
			relay.AwaitSlot(t)
			accept := d.RejectRecords()
			before := time.Now()
			d.Exec(d.InsertSQL())
			after := time.Now()

			oldest := awaitAges(t, relay, "the event is read", func(a eventAges) bool { return !a.Unacked.Oldest.IsZero() }).Unacked.Oldest
			if oldest.Before(before.Add(-tolerance)) || oldest.After(after.Add(tolerance)) {
				t.Fatalf("the event counts as committed at %s, but was committed between %s and %s", oldest, before, after)
			}
			relay.AwaitRed(t, deployment.Timeout, "ready.max-age")
			stalled := time.Since(after)

			accept()
			delays := awaitAges(t, relay, "the event is acknowledged", func(a eventAges) bool { return a.Delays.Events > 0 }).Delays
			mean := time.Duration(delays.Seconds / float64(delays.Events) * float64(time.Second))
			if longest := time.Since(before); mean < stalled-tolerance || mean > longest+tolerance {
				t.Errorf("the latency is %s, want between %s and %s", mean, stalled, longest)
			}
			relay.AwaitReady(t)
		})
	}
}
