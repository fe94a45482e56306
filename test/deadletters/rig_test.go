package deadletters_test

import (
	"context"
	"fmt"
	"regexp"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

const (
	replication = "replication"
	polling     = "polling"

	// Payload sizes, for the rig's max.request.size.
	small    = 1
	tooLarge = 30_000
	// raisedLimit lets a payload of tooLarge through.
	raisedLimit = "-max.request.size=1000000"

	openMetric       = "outbox_relay_open_dead_letters"
	exitIntervention = 3
)

func inBothModes(t *testing.T, test func(t *testing.T, mode string)) {
	t.Parallel()
	for _, mode := range []string{replication, polling} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			test(t, mode)
		})
	}
}

// rig is a deployment with a dead-letter topic.
type rig struct {
	*deployment.Deployment
	t         *testing.T
	mode      string
	deadTopic string
}

func newRig(t *testing.T, mode string) *rig {
	t.Helper()
	return newRigWith(t, mode, deployment.Recommended, deployment.Config{})
}

func newRigWith(t *testing.T, mode string, deploy func(*testing.T, deployment.Config) *deployment.Deployment, config deployment.Config) *rig {
	t.Helper()
	r := &rig{t: t, mode: mode, deadTopic: kafkatest.UniquePrefix(t) + "dead"}
	kafkatest.Topic(t, kafkatest.Shared(t), r.deadTopic, 1)
	config.Options = append(config.Options,
		"mode="+mode, "errors.tolerance=all", "errors.deadletterqueue.topic.name="+r.deadTopic, "max.request.size=20000")
	r.Deployment = deploy(t, config)
	return r
}

// start returns once a relay has delivered an event in r.mode.
func (r *rig) start(args ...string) *proctest.Relay {
	r.t.Helper()
	relay := r.Relay(append(args, "-mode="+r.mode)...).Streaming(r.t)
	r.Await(`SELECT mode = $1 AND owner IS NOT NULL FROM outbox_relay WHERE outbox = 'outbox'::regclass`, r.mode)
	r.insert(small)
	r.awaitStored()
	return relay
}

// insert commits an event with a key of its own, and returns its position.
func (r *rig) insert(size int) int64 {
	r.t.Helper()
	return deployment.Query[int64](r.Deployment, `INSERT INTO outbox (id, aggregatetype, aggregateid, type, payload)
		VALUES (gen_random_uuid(), $1, gen_random_uuid(), 'Changed', jsonb_build_object('version', 1, 'padding', repeat('x', $2)))
		RETURNING position`, r.AggregateType("public"), size)
}

// awaitStored waits until the progress row covers every event.
func (r *rig) awaitStored() {
	r.t.Helper()
	r.Await(`SELECT NOT fresh AND gap_lo = '{}' AND done >= (SELECT max(position) FROM outbox) FROM outbox_relay WHERE outbox = 'outbox'::regclass`)
}

const listedSQL = `(SELECT coalesce((state ->> 'dead')::int8multirange, '{}') FROM outbox_relay WHERE outbox = 'outbox'::regclass)`

// requireListed does not wait: the pruner may run as soon as the progress covers a row.
func (r *rig) requireListed(want ...int64) {
	r.t.Helper()
	got := deployment.Query[[]int64](r.Deployment, `SELECT ARRAY(SELECT generate_series(lower(r), upper(r) - 1) FROM unnest(`+listedSQL+`) r)`)
	if fmt.Sprint(got) != fmt.Sprint(want) {
		r.t.Fatalf("the progress row lists the dead letters %v, want %v", got, want)
	}
}

// metric returns the value of a metric's first series, or "" if there is none.
func (r *rig) metric(relay *proctest.Relay, name string) string {
	r.t.Helper()
	if match := regexp.MustCompile(`(?m)^` + name + `\{.*\} (.+)$`).FindStringSubmatch(relay.Get(r.t, "/metrics")); match != nil {
		return match[1]
	}
	return ""
}

func (r *rig) awaitMetric(relay *proctest.Relay, name, want string) {
	r.t.Helper()
	wait.Until(r.t, deployment.Timeout, name+" is "+want, func(context.Context) error {
		if got := r.metric(relay, name); got != want {
			return fmt.Errorf("it is %q", got)
		}
		return nil
	})
}
