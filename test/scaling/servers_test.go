package scaling_test

import (
	"syscall"
	"testing"
)

// TestThreeServersFeedOneTopic kills a relay, drops a slot and moves a tenant, while all other tenants keep writing.
func TestThreeServersFeedOneTopic(t *testing.T) {
	inEveryProfile(t, func(t *testing.T, f *fleet) {
		first := f.firstRelay(f.newServer(), "acme.outbox,north.outbox,"+anyTenant)
		second := first.another(secondName, f.newServer(), "south.outbox,"+anyTenant)
		third := first.another("third", f.newServer(), "west.outbox")
		first.setUp()
		first.start()
		f.startWriting(first.db, "acme", "north")
		for tenant, added := range map[string]*relay{"south": second, "west": third} {
			terminal{first, added}.follow(prepareSecond)
			added.start()
			f.startWriting(added.db, tenant)
		}
		f.awaitDelivery()

		second.process.Kill(t)
		if f.recovers() {
			third.loseSlot()
		}
		f.awaitWrites()
		second.start()
		moveTenant(first, second)
		f.awaitDelivery()

		if !f.deletes {
			terminal{first, second}.follow(auditBoth)
			terminal{first, third}.follow(auditBoth)
		}
		first.terminal().follow(dropTenant)
		if report := f.judge(); f.exactlyOnce {
			must(t, report.ExactlyOnce())
		} else {
			must(t, report.AtLeastOnce())
		}
		for _, r := range []*relay{first, second, third} {
			r.process.AwaitReady(t)
		}
	})
}

// loseSlot drops the slot of a frozen relay, lets the application write, and waits for the recovery.
func (r *relay) loseSlot() {
	t := r.fleet.t
	t.Helper()
	mark := r.process.Mark()
	r.process.Send(t, syscall.SIGSTOP)
	r.db.await(`SELECT CASE WHEN active THEN pg_terminate_backend(active_pid) IS NULL ELSE pg_drop_replication_slot(slot_name) IS NOT NULL END
		FROM pg_replication_slots WHERE slot_name = '` + r.name() + `'`)
	r.fleet.awaitWrites()
	r.process.Send(t, syscall.SIGCONT)
	r.process.Await(t, mark, "slot recovery complete")
}

// moveTenant moves the schema acme, of which the old relay has a backlog when the writers stop.
func moveTenant(from, to *relay) {
	f, term := from.fleet, terminal{from, to}
	f.t.Helper()
	from.stop()
	f.awaitWrites()
	f.stopWriting("acme")
	if !f.deletes {
		output, err := term.try(auditTenant.text(f.t, "-verify true", "-verify true -verify.wait 1s"))
		if err == nil {
			f.t.Fatal("the audit allows the move although events are unsent")
		}
		requireWords(f.t, output, "UNDECIDABLE:")
	}
	from.start()
	from.awaitTenant()
	term.follow(copyTenant)
	term.follow(adoptTenant)
	f.startWriting(to.db, "acme")
}

// awaitTenant follows the step that waits for the last events of acme.
func (r *relay) awaitTenant() {
	r.fleet.t.Helper()
	if !r.fleet.polls {
		r.drain()
	}
	if !r.fleet.deletes {
		r.terminal().follow(auditTenant)
	}
}
