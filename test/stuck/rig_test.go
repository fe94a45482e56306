package stuck_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// The two topics, as arguments of Deployment.Topic and Deployment.AggregateType.
const (
	healthy = "public"
	blocked = "blocked"
)

// pollInterval is longer than that of wait.Until, because several cells wait at once for most of their time.
const pollInterval = 250 * time.Millisecond

// rig is the deployment of one cell.
type rig struct {
	*deployment.Deployment
	t      *testing.T
	except exception
	kafka  kafkaPath
	relays [2]*proctest.Relay // the first one leads until the incident
	pruner *procs.Proc
	writer *writer

	unpublished span // what was written while the incident kept the outbox out of the publication
}

// newRig returns once events are delivered and pruned.
func newRig(t *testing.T, c cell, kafka kafkaPath) *rig {
	t.Helper()
	config := deployment.Config{Kafka: kafka.cluster}
	if last := c.incident.lastMajor; last != 0 {
		config.Server.Major = pgtest.MajorUntil(t, last)
	}
	r := &rig{Deployment: deployment.Recommended(t, config), t: t, except: exceptions[c], kafka: kafka}
	// -setup needed a name to create the first outbox. With a pattern, another can join without a restart.
	r.MustShell(`sed -i 's/^table.include.list=.*/table.include.list=.*[.]outbox/' outbox.conf`)
	r.Consumer = r.Read(r.Topic(healthy), r.Topic(blocked))
	r.relays[0] = r.startRelay()
	r.relays[0].AwaitSlot(t)
	r.relays[1] = r.startRelay()
	r.pruner = r.Pruner("-interval=2s")
	r.writer = startWriter(t, r.Connect(), r.AggregateType(healthy))
	r.Await(`SELECT (SELECT count(*) FROM outbox) < (SELECT count(*) FROM audit.ledger)`)
	return r
}

// await supervises the programs until check returns nil.
func (r *rig) await(what string, check func(context.Context) error) {
	r.t.Helper()
	err := wait.Poll(r.Context(), pollInterval, func(ctx context.Context) error {
		r.supervise()
		return check(ctx)
	})
	if err != nil {
		r.t.Fatalf("wait until %s: %v", what, err)
	}
}

// awaitWrites waits until another key has been written from its first event to its last.
func (r *rig) awaitWrites() {
	r.t.Helper()
	want := r.writer.version() + 2*keyLifetime
	r.await("the application has written", func(context.Context) error {
		if got := r.writer.version(); got < want {
			return fmt.Errorf("it is at version %d of %d", got, want)
		}
		return nil
	})
}
