package patroni_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/patroni"
)

// The primary crashes while commits wait for its synchronous standby, which is then promoted
// without them. Kafka must equal the table: the judge is told of no discarded event.
func TestSynchronousFailover(t *testing.T) {
	t.Parallel()
	for _, s := range []setup{recovery, polling} {
		s.sync = true
		t.Run(s.name, func(t *testing.T) {
			r := newRig(t, s)
			r.install(t)
			primary, standby := r.cluster.Primary(t), r.cluster.Standby(t)
			standby.AwaitSynchronous(t)
			if !s.polls { // a first start begins with polling
				primary.AwaitTrue(t, "the relay streams", "SELECT bool_and(mode = 'replication') FROM outbox_relay")
				primary.AwaitTrue(t, "the relay holds the slot", slotWhere("active"))
			}

			r.underLoad(t, func() {
				primary.StallReplication(t)
				primary.AwaitTrue(t, "an event's commit waits", `SELECT EXISTS (SELECT FROM pg_stat_activity JOIN pg_locks USING (pid)
					WHERE wait_event = 'SyncRep' AND relation = 'ledger'::regclass)`)
				patroni.Await(t, "/readyz names "+standby.Name, func(context.Context) error {
					reason := r.relay.Get(t, "/readyz")
					if !strings.Contains(reason, "synchronous_standby_names") || !strings.Contains(reason, standby.Name) {
						return errors.New(reason)
					}
					return nil
				})
				primary.Crash(t)
				if promoted := r.cluster.Primary(t); promoted != standby {
					t.Fatalf("%s is the primary", promoted.Name)
				}
			})
			r.resume(t, true)
		})
	}
}
