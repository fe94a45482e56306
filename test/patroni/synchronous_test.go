package patroni_test

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/patroni"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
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

// Without a standby, strict mode sets synchronous_standby_names to '*' in order to block commits.
func TestStrictModeBlocksCommitsWithoutAStandby(t *testing.T) {
	s := recovery
	s.sync = true
	r := newRig(t, s)
	r.install(t)
	r.cluster.Patch(t, json.RawMessage(`{"synchronous_mode_strict": true}`))
	r.cluster.AwaitCycle(t)
	primary, standby := r.cluster.Primary(t), r.cluster.Standby(t)
	standby.AwaitSynchronous(t)
	primary.AwaitTrue(t, "the relay streams", "SELECT bool_and(mode = 'replication') FROM outbox_relay")
	primary.AwaitTrue(t, "the relay holds the slot", slotWhere("active"))

	r.underLoad(t, func() {
		standby.Crash(t)
		primary.AwaitTrue(t, "the setting is '*', and the relay has no walsender",
			`SELECT current_setting('synchronous_standby_names') = '*' AND NOT EXISTS (SELECT FROM pg_stat_replication WHERE state <> 'startup')`)
		r.relay.AwaitRed(t, proctest.Patience, "synchronous_standby_names = '*'")
		primary.AwaitTrue(t, "an event's commit still waits", `SELECT EXISTS (SELECT FROM pg_stat_activity JOIN pg_locks USING (pid)
			WHERE wait_event = 'SyncRep' AND relation = 'ledger'::regclass)`)
		standby.Join(t)
		standby.AwaitSynchronous(t)
	})
	r.relay.AwaitReady(t)
	primary.AwaitTrue(t, "the relay holds the slot again", slotWhere("active"))
	r.judge(t)
}
