package recovery_test

import (
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

// onAurora returns a rig on a server that rejects the same functions as Aurora with logical replication. It starts nothing.
func onAurora(t *testing.T, options ...string) *rig {
	t.Helper()
	r := &rig{Deployment: deployment.Recommended(t, deployment.Config{FakeKafka: true, Rejects: pgtest.AuroraRejects, Options: options}), t: t}
	if output := r.MustShell("outbox-relay -config outbox.conf -check"); strings.Contains(output, "rejects") {
		t.Errorf("-check complains about a function:\n%s", output)
	}
	return r
}

// followOptions restarts a relay that has refused its slot with the options from its message.
func (r *rig) followOptions() {
	r.t.Helper()
	r.relay = r.Relay(r.printedOptionsOfExit()...).Streaming(r.t)
	r.AwaitDelivery()
}

func TestAuroraWithSlotRecovery(t *testing.T) {
	t.Parallel()
	r := onAurora(t)
	r.begin()
	r.awaitPruned()
	r.survive("slot_missing", r.dropSlotInOutage)
	r.stopRelay()
	r.AwaitWrites()
	r.replaceSlot()
	r.restart()
	r.awaitLog(0, "slot recovery complete")
	r.RequireDelivered()
	r.relay.Stop(t)
}

func TestAuroraWithoutSlotRecovery(t *testing.T) {
	t.Parallel()
	r := onAurora(t, "slot.recover=false")
	r.restart()
	r.Await(`SELECT count(*) > 0 FROM outbox_relay WHERE owner LIKE '% streaming from %' AND version > 0`)
	pruner := r.Pruner("-interval=1s")
	r.StartWriting()
	r.Await(`SELECT (SELECT count(*) FROM outbox) < (SELECT count(*) FROM audit.ledger)`)
	r.must(pruner.Kill())
	for reason, fault := range map[string]func(){replacedMessage: r.replaceSlot, "does not exist": r.DropSlot} {
		r.stopRelay()
		r.AwaitWrites()
		fault()
		r.relay = r.Relay()
		r.requireRefusal(reason)
		r.followOptions()
	}
	r.requireComplete()
}

// Only the replay functions could show that a slot beyond the limit has come from the former primary.
func TestAuroraDoesNotTrustASlotAfterAFailover(t *testing.T) {
	t.Parallel()
	r := onAurora(t, "slot.recover=false")
	standby := r.newStandby()
	r.restart()
	r.Await(`SELECT count(*) > 0 FROM outbox_relay WHERE owner LIKE '% streaming from %' AND version > 0`)
	r.relay.Kill(t)
	r.Exec(r.InsertSQL())
	r.AwaitOn(standby, `SELECT count(*) = 1 FROM outbox`)
	r.must(r.Server.Kill())
	r.promote(standby)
	r.CreateSlot()
	r.relay = r.Relay()
	r.requireRefusal("pg_last_wal_replay_lsn()")
	r.followOptions()
}
