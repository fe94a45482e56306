package tenants_test

import (
	"strings"
	"testing"
)

// Only one progress row records how far the slot may be confirmed, so the other rows look outdated on a slot that has advanced.

const recoveryStarted = "slot recovery started"

func (r *rig) stopAndReleaseSlot() {
	r.t.Helper()
	r.relay.Stop(r.t)
	r.Await(`SELECT NOT active FROM pg_replication_slots`)
}

func (r *rig) requireNoRecovery() {
	r.t.Helper()
	if log := r.relay.Stderr(); strings.Contains(log, recoveryStarted) {
		r.t.Errorf("the slot is intact, but the relay logged:\n%s", log)
	}
}

func TestTenantJoinsAnOldSlotWithoutARecovery(t *testing.T) {
	t.Parallel()
	r := start(t, streaming, []string{"t1"})
	r.AgeSlot()
	r.relay.Kill(t)
	r.create("t2")
	r.setUp()
	r.write("public", "t1", "t2")
	r.restart()
	r.must(r.judge().ExactlyOnce())
	r.requireNoRecovery()
}

func TestFirstTenantLeavesAnOldSlotWithoutARecovery(t *testing.T) {
	t.Parallel()
	r := start(t, streaming, []string{"t1"})
	r.AgeSlot()
	r.stopAndReleaseSlot()
	r.Exec(`DELETE FROM outbox_relay WHERE outbox = 'public.outbox'::regclass; DROP TABLE public.outbox`)
	r.write("t1")
	r.relay = r.Relay(tablesOption, "t1.outbox").Listening(t)
	r.AwaitDelivery()
	r.requireNoRecovery()
}

// Only the new tenant writes, so that no other table reveals the damage.
func TestJoiningTenantHidesNoDamageToTheSlot(t *testing.T) {
	t.Parallel()
	for name, damage := range map[string]func(*rig){
		"dropped":   func(r *rig) { r.DropSlot() },
		"recreated": func(r *rig) { r.DropSlot(); r.CreateSlot() },
		"advanced":  func(r *rig) { r.Exec(`SELECT pg_replication_slot_advance('outbox_relay', pg_current_wal_lsn())`) },
	} {
		for order, setUpFirst := range map[string]bool{"after the setup": true, "before the setup": false} {
			t.Run(name+" "+order, func(t *testing.T) {
				t.Parallel()
				r := start(t, streaming, []string{"t1"})
				r.AgeSlot()
				r.stopAndReleaseSlot()
				r.create("t2")
				if setUpFirst {
					r.setUp()
				} else {
					r.Exec(`ALTER PUBLICATION outbox_relay ADD TABLE t2.outbox`)
				}
				r.write("t2", "t2")
				damage(r)
				r.setUp()
				r.restart()
				r.must(r.judge().AtLeastOnce())
			})
		}
	}
}

var slotMoves = map[string]func(*rig){
	"recreated": func(r *rig) { r.DropSlot(); r.CreateSlot() },
	"advanced":  func(r *rig) { r.Exec(`SELECT pg_replication_slot_advance('outbox_relay', pg_current_wal_lsn())`) },
}

// joinStoppedRelay returns a rig whose tenant t2 is set up, but has no checkpoint yet.
func joinStoppedRelay(t *testing.T) *rig {
	t.Helper()
	r := start(t, streaming, []string{"t1"})
	r.stopAndReleaseSlot()
	r.create("t2")
	r.setUp()
	return r
}

func TestMovedSlotKeepsTheOrderOfAJoiningTenant(t *testing.T) {
	t.Parallel()
	for name, move := range slotMoves {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := joinStoppedRelay(t)
			r.write("t2", "t2")
			move(r)
			r.write("t2", "t2")
			r.restart()
			r.must(r.judge().ExactlyOnce())
		})
	}
}

func TestSkippedAndDeletedEventsOfAJoiningTenantStopTheRelay(t *testing.T) {
	t.Parallel()
	const exitManualIntervention = 3
	for name, damage := range map[string]func(*rig){
		"dropped":  func(r *rig) { r.DropSlot() },
		"advanced": slotMoves["advanced"],
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := joinStoppedRelay(t)
			r.Exec(r.eventSQL("t2") + `; DELETE FROM t2.outbox`)
			r.Await(`SELECT pg_stat_get_tuples_deleted('t2.outbox'::regclass) > 0`)
			damage(r)
			r.Relay(tablesOption, tables).MustEnd(t, exitManualIntervention, "rows were deleted from t2.outbox")
		})
	}
}

func TestRollbackOfAJoiningTenantDoesNotPreventARecovery(t *testing.T) {
	t.Parallel()
	r := joinStoppedRelay(t)
	r.Exec("BEGIN; " + r.eventSQL("t2") + "; ROLLBACK")
	r.write("t2")
	slotMoves["advanced"](r)
	r.restart()
	r.must(r.judge().ExactlyOnce())
}

func TestRowsDeletedBeforeATenantJoinsDoNotPreventARecovery(t *testing.T) {
	t.Parallel()
	r := start(t, streaming, []string{"t1"})
	r.stopAndReleaseSlot()
	r.create("t2")
	r.Exec(`ALTER TABLE t2.outbox DISABLE TRIGGER ledger`) // nobody expects this event
	r.Exec(r.eventSQL("t2") + `; DELETE FROM t2.outbox`)
	r.Exec(`ALTER TABLE t2.outbox ENABLE TRIGGER ledger`)
	r.Await(`SELECT pg_stat_get_tuples_deleted('t2.outbox'::regclass) > 0`)
	r.setUp()
	r.Exec("BEGIN; " + r.eventSQL("t2") + "; ROLLBACK")
	r.write("t2")
	r.DropSlot()
	r.restart()
	r.must(r.judge().ExactlyOnce())
}

func TestSkippedAndTruncatedEventsOfAJoiningTenantStopTheRelay(t *testing.T) {
	t.Parallel()
	const exitManualIntervention = 3
	r := joinStoppedRelay(t)
	r.write("t2")
	r.Exec(`TRUNCATE t2.outbox`)
	slotMoves["advanced"](r)
	r.Relay(tablesOption, tables).MustEnd(t, exitManualIntervention, "rows were deleted from t2.outbox")
}
