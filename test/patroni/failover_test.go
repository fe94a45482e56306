package patroni_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/patroni"
)

// slotKind is how the cluster treats the relay's slot.
type slotKind int

const (
	unmanagedSlot slotKind = iota // Patroni does not know it, and may drop it while it is inactive
	ignoredSlot                   // in ignore_slots
	permanentSlot                 // in slots: Patroni copies, advances and recreates it
	failoverSlot                  // PostgreSQL synchronizes it
)

// setup is one way to run the relay under Patroni.
type setup struct {
	name     string
	position bool // the outbox has a position column, so the relay can read a gap from it
	polls    bool
	sync     bool // commits wait for the standby
	deletes  bool // the writers delete their rows
	ownRole  bool // the relay is not the superuser
	slot     slotKind
	options  []string
}

var (
	recovery              = setup{name: "recovery", position: true, options: []string{"-slot.recover"}}
	recoveryIgnoredSlot   = setup{name: "recovery with an ignored slot", position: true, slot: ignoredSlot, options: []string{"-slot.recover"}}
	recoveryPermanentSlot = setup{name: "recovery with a permanent slot", position: true, slot: permanentSlot, options: []string{"-slot.recover"}}
	polling               = setup{name: "polling", position: true, polls: true, options: []string{"-mode", "polling"}}
	onlyFailoverSlot      = setup{name: "failover slot", slot: failoverSlot, options: []string{"-slot.failover"}}
	onlyPermanentSlot     = setup{name: "permanent slot", slot: permanentSlot}
	unprotected           = setup{name: "unprotected", slot: ignoredSlot}
)

func (s setup) copiesSlot() bool { return s.slot == permanentSlot || s.slot == failoverSlot }

// Each setup either continues by itself, or exits with code 3 and is repaired as the runbook
// says. In both cases, no event is missing in the end.
func TestFailover(t *testing.T) {
	t.Parallel()
	for _, s := range []setup{recovery, recoveryIgnoredSlot, recoveryPermanentSlot, polling, onlyFailoverSlot, onlyPermanentSlot, unprotected} {
		t.Run(s.name, func(t *testing.T) {
			r := newRig(t, s)
			r.install(t)

			t.Log("switchover")
			r.underLoad(t, func() { r.switchover(t) })
			r.resume(t, r.position || r.copiesSlot())

			t.Log("switchover while the relay is down")
			r.awaitStandbyReady(t) // a failover slot is first synchronized only while it is being read
			r.relay.Stop(t)
			r.underLoad(t, func() { r.switchover(t) })
			r.prune(t)
			r.relay = r.launch(t).Listening(t)
			r.resume(t, r.position || r.copiesSlot())

			t.Log("crash of the primary")
			r.crash(t)

			if !r.polls {
				t.Log("invalidated slot")
				r.relay.Stop(t)
				r.write(t, 100)
				r.invalidateSlot(t)
				r.prune(t)
				r.relay = r.launch(t).Listening(t)
				r.resume(t, r.position)
			}
			if r.position {
				r.mustPrune(t)
			}
		})
	}
}

// resume judges the delivery after a fault, with a manual recovery unless it is automatic.
func (r *rig) resume(t *testing.T, automatic bool) {
	t.Helper()
	if !automatic {
		r.relay.MustEnd(t, exitIntervention, "events may be missing")
		r.recoverManually(t)
	}
	r.write(t, 20)
	r.judge(t)
}

// recoverManually follows the runbook's procedure for a lost slot.
func (r *rig) recoverManually(t *testing.T) {
	t.Helper()
	r.dropSlot(t)
	r.launch(t, "-slot.create", "-snapshot.mode", "initial_only", "-snapshot.where", "true", "-snapshot.order.by", "(payload->>'version')::bigint").
		MustEnd(t, 0, "snapshot complete")
	r.start(t)
}

// dropSlot drops the primary's slot, and lets Patroni replace it if it is permanent.
func (r *rig) dropSlot(t *testing.T) {
	t.Helper()
	primary := r.cluster.Primary(t)
	primary.AwaitTrue(t, "the slot is dropped",
		"SELECT count(pg_drop_replication_slot(slot_name)) >= 0 FROM pg_replication_slots WHERE slot_name = '"+slot+"'")
	if r.slot == permanentSlot {
		primary.AwaitTrue(t, "Patroni has recreated the slot", slotWhere("confirmed_flush_lsn IS NOT NULL AND NOT active"))
	}
}

// awaitStandbyReady waits until the standby may be promoted: it has all WAL up to now, and
// a copy of the slot if the setup has one.
func (r *rig) awaitStandbyReady(t *testing.T) {
	t.Helper()
	primary, standby := r.cluster.Primary(t), r.cluster.Standby(t)
	usable := "NOT temporary AND invalidation_reason IS NULL"
	if r.slot == failoverSlot {
		usable += " AND synced"
	}
	if r.copiesSlot() {
		patroni.Await(t, "the standby has a copy of the slot", func(ctx context.Context) error {
			primary.Exec(t, "SELECT pg_log_standby_snapshot()") // lets the primary's slot catch up with the copy
			var ready bool
			if err := standby.Query(ctx, slotWhere(usable), &ready); err != nil || ready {
				return err
			}
			return errors.New("it has none")
		})
	}
	awaitReplayed(t, primary, standby)
}

func awaitReplayed(t *testing.T, primary, standby *patroni.Node) {
	t.Helper()
	var end string
	must(t, primary.Query(t.Context(), "SELECT pg_current_wal_lsn()::text", &end))
	standby.AwaitTrue(t, "the standby has caught up", "SELECT pg_last_wal_replay_lsn() >= '"+end+"'")
}

func (r *rig) switchover(t *testing.T) {
	t.Helper()
	r.awaitStandbyReady(t)
	r.cluster.Switchover(t)
	r.dropStaleSlot(t)
}

// dropStaleSlot is the documented step for a former primary with a failover slot, whose own
// slot would keep the new primary's from being synchronized. An unprotected relay would
// resume from such a slot after a switch back, instead of meeting a missing one. With slot
// recovery, an ignored slot stays, so that the relay meets it again.
func (r *rig) dropStaleSlot(t *testing.T) {
	t.Helper()
	if r.slot == failoverSlot || r.slot == ignoredSlot && !r.position {
		r.dropSlotOnStandby(t)
	}
}

// crash kills the primary while the standby lags. The new primary then reuses positions
// in the WAL and in the outbox that the relay has already seen.
func (r *rig) crash(t *testing.T) {
	t.Helper()
	r.awaitStandbyReady(t)
	crashed := r.cluster.Primary(t)
	r.underLoad(t, func() { crashed.StallReplication(t) })
	if r.slot == failoverSlot {
		r.awaitWithheld(t, r.cluster.Standby(t))
	} else {
		r.judge(t)
		for _, event := range r.ledger(t) {
			r.discarded[event.ID] = true
		}
	}
	crashed.Crash(t)
	primary := r.cluster.Primary(t)
	for _, event := range r.ledger(t) {
		delete(r.discarded, event.ID)
	}
	r.write(t, 100)
	if r.slot == failoverSlot {
		r.awaitWithheld(t, crashed)
		primary.Exec(t, "ALTER SYSTEM SET synchronized_standby_slots = ''", "SELECT pg_reload_conf()")
	}
	r.resume(t, r.position || r.copiesSlot())

	crashed.Join(t)
	r.dropStaleSlot(t)
	primary.Exec(t, "ALTER SYSTEM RESET synchronized_standby_slots", "SELECT pg_reload_conf()")
	r.resume(t, true)
}

// awaitWithheld waits until the first reason in /readyz is the standby.
func (r *rig) awaitWithheld(t *testing.T, standby *patroni.Node) {
	t.Helper()
	patroni.Await(t, "/readyz names "+standby.Name, func(context.Context) error {
		reason, _, _ := strings.Cut(r.relay.Get(t, "/readyz"), "\n")
		if !strings.Contains(reason, "synchronized_standby_slots") || !strings.Contains(reason, standby.Name) {
			return errors.New(reason)
		}
		return nil
	})
}

// invalidateSlot writes more WAL than max_slot_wal_keep_size, slowly enough for the standby.
func (r *rig) invalidateSlot(t *testing.T) {
	t.Helper()
	primary, standby := r.cluster.Primary(t), r.cluster.Standby(t)
	var start string
	must(t, primary.Query(t.Context(), "SELECT pg_current_wal_lsn()::text", &start))
	for range 8 {
		primary.Exec(t, "SELECT pg_logical_emit_message(false, 'filler', '')", "SELECT pg_switch_wal()")
		awaitReplayed(t, primary, standby)
	}
	primary.Exec(t, "CHECKPOINT")
	switch r.slot {
	case permanentSlot:
		primary.AwaitTrue(t, "Patroni has replaced the slot", slotWhere("confirmed_flush_lsn > '"+start+"' AND wal_status <> 'lost' AND NOT active"))
	case unmanagedSlot:
		primary.AwaitTrue(t, "the slot is invalidated, or Patroni has dropped it", "SELECT NOT ("+slotWhere("wal_status <> 'lost'")+")")
	default:
		primary.AwaitTrue(t, "the slot is invalidated", slotWhere("wal_status = 'lost'"))
	}
}

// mustPrune demands that the faults have not stopped the pruner for good.
func (r *rig) mustPrune(t *testing.T) {
	t.Helper()
	kept := "1" // with slot recovery, the last checkpointed row stays
	if r.polls {
		kept = "0"
	}
	patroni.Await(t, "the pruner has emptied the outbox", func(ctx context.Context) error {
		r.prune(t)
		var empty bool
		if err := r.cluster.Primary(t).Query(ctx, "SELECT count(*) <= "+kept+" FROM outbox", &empty); err != nil || empty {
			return err
		}
		return errors.New("rows remain")
	})
}
