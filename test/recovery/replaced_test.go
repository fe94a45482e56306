package recovery_test

import (
	"syscall"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
)

const replacedMessage = "another program recreated, advanced or read the slot"

// replaceSlot does what a slot manager does to an invalidated slot, which held one event.
func (r *rig) replaceSlot() {
	r.t.Helper()
	r.Exec(r.InsertSQL())
	r.DropSlot()
	r.CreateSlot()
}

// Nothing confirms the slot during a long snapshot, so that is when it is likely to be invalidated.
func TestSlotReplacedDuringSnapshotIsNoticed(t *testing.T) {
	t.Parallel()
	r := withoutPosition(t)
	r.SetUp("-slot.create")
	r.Exec(`GRANT SELECT ON outbox TO outbox_relay; ` + r.InsertSQL())
	gate := r.Connect()
	_, err := gate.Exec(r.Context(), `SELECT pg_advisory_lock(7)`)
	r.must(err)
	r.relay = r.Relay("-slot.create", "-snapshot.mode", "initial", "-snapshot.where", "pg_advisory_xact_lock_shared(7) IS NOT NULL")
	r.Await(`SELECT EXISTS (SELECT FROM pg_locks WHERE locktype = 'advisory' AND objid = 7 AND NOT granted)`)
	r.replaceSlot()
	r.must(gate.Close(r.Context()))
	r.requireRefusal(replacedMessage)
}

func TestSlotReplacedAfterManualRecoveryIsNoticed(t *testing.T) {
	t.Parallel()
	r := withoutPosition(t)
	r.SetUp("-slot.create")
	r.Exec(`GRANT SELECT ON outbox TO outbox_relay`)
	r.relay = r.Relay("-slot.create").Streaming(t)
	r.stopRelay()
	resend := []string{"-slot.create", "-snapshot.mode", "initial_only", "-snapshot.where", "true"}
	for range 2 {
		r.replaceSlot()
		r.relay = r.Relay()
		r.requireRefusal(replacedMessage)
		r.Relay(resend...).MustEnd(t, 0, "snapshot complete")
	}
	r.relay = r.Relay().Streaming(t)
	r.requireComplete()
}

// Recovery cannot act without a checkpoint, and must not hide what a relay without it would notice.
func TestSlotReplacedBeforeFirstCheckpointIsNoticed(t *testing.T) {
	t.Parallel()
	r := setUpByScript(t, deployment.Config{FakeKafka: true})
	r.CreateSlot()
	r.relay = r.Relay("-slot.recover=false").Streaming(t)
	r.stopRelay()
	r.replaceSlot()
	r.relay = r.Relay()
	r.requireRefusal(replacedMessage)
}

// The relay streams while it cannot read its limit. What it confirms meanwhile must not excuse the slot afterwards.
func TestSlotReplacedBehindLockedProgressTableIsNoticed(t *testing.T) {
	t.Parallel()
	r := withoutPosition(t)
	r.SetUp("-slot.create")
	r.relay = r.Relay("-slot.create").Streaming(t)
	r.stopRelay()
	r.replaceSlot()
	lock := r.Connect()
	_, err := lock.Exec(r.Context(), `BEGIN; LOCK outbox_relay`)
	r.must(err)
	r.relay = r.Relay("-snapshot.mode=no_data").Streaming(t) // otherwise it waits for the lock
	r.Exec(r.InsertSQL())
	deployment.DB(r.Server).AwaitConfirmed(t, "outbox_relay", nil)
	r.must(lock.Close(r.Context()))
	r.requireRefusal(replacedMessage)
}

// A standby decided long ago that it can use the progress table. The lock ends after its start has failed to read the limit,
// and before its first write.
func TestStandbyNoticesSlotThatWasReplacedBehindBriefLock(t *testing.T) {
	t.Parallel()
	r := withoutPosition(t)
	r.SetUp("-slot.create")
	r.relay = r.Relay("-slot.create").Streaming(t)
	standby := r.Relay("-snapshot.mode=no_data") // otherwise it waits for the lock
	standby.Await(t, 0, "waiting for the replication slot")
	standby.Send(t, syscall.SIGSTOP)
	r.stopRelay()
	r.replaceSlot()
	lock := r.Connect()
	_, err := lock.Exec(r.Context(), `BEGIN; LOCK outbox_relay`)
	r.must(err)

	standby.Send(t, syscall.SIGCONT)
	r.Await(`SELECT EXISTS (SELECT FROM pg_replication_slots JOIN pg_stat_activity sender ON sender.pid = active_pid,
		pg_stat_activity later WHERE later.backend_start > sender.query_start AND later.wait_event_type = 'Lock')`)
	r.must(lock.Close(r.Context()))
	r.relay = standby
	r.requireRefusal(replacedMessage)
}
