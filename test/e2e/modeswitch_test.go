package e2e_test

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

const (
	pollingMode     = "-mode=polling"
	replicationMode = "-mode=replication"
	leaseMessage    = "waiting for the lease"
)

// newPolledRig returns a rig whose table is set up for polling and has never had a slot.
func newPolledRig(t *testing.T) *rig {
	t.Helper()
	r := newRig(t, setup{plain: true, bare: true})
	r.applyPollingDDL(t)
	return r
}

func (r *rig) applyPollingDDL(t *testing.T) {
	t.Helper()
	if err := procs.SetUpPolling(wait.Context(t, patience), proctest.Build(t, procs.RelayPackage), r.db.DSN, r.slot); err != nil {
		t.Fatal(err)
	}
}

func (r *rig) dropIdleSlot(t *testing.T) {
	t.Helper()
	wait.Until(t, patience, "the slot is released", r.holds("NOT active"))
	r.run(t, `SELECT pg_drop_replication_slot($1)`, r.slot)
}

// awaitBody waits until the response of an endpoint matches a pattern.
func awaitBody(t *testing.T, p *proctest.Relay, path, pattern string) {
	t.Helper()
	want := regexp.MustCompile(pattern)
	wait.Until(t, patience, path+" matches "+pattern, func(context.Context) error {
		if body := p.Get(t, path); !want.MatchString(body) {
			return fmt.Errorf("it is %.500s", body)
		}
		return nil
	})
}

// awaitLeader waits until one relay is ready in the given mode and the other stands by.
func (r *rig) awaitLeader(t *testing.T, mode string, relays [2]*proctest.Relay) (leaderFirst [2]*proctest.Relay) {
	t.Helper()
	wait.Until(t, patience, "one relay leads with "+mode, func(ctx context.Context) error {
		relays[0], relays[1] = relays[1], relays[0]
		recorded := scalar[string](t, r, `SELECT '-mode=' || mode FROM outbox_relay WHERE outbox = 'outbox'::regclass`)
		leader, leaderErr := relays[0].Status(ctx)
		standby, standbyErr := relays[1].Status(ctx)
		if recorded != mode || !leader.Ready || standby.State != "waiting_for_slot" {
			return errors.Join(fmt.Errorf("%s, %+v, %+v", recorded, leader, standby), leaderErr, standbyErr)
		}
		return nil
	})
	return relays
}

func TestStandbyTakesOverAfterModeSwitch(t *testing.T) {
	t.Parallel()
	for order, steps := range map[string][][]int{"leader first": {{0}, {1}}, "standby first": {{1}, {0}}, "together": {{0, 1}}} {
		t.Run(order, func(t *testing.T) {
			t.Parallel()
			r := newPolledRig(t)
			relays := [2]*proctest.Relay{r.stream(t, pollingMode), r.launch(t, pollingMode).Listening(t)}
			rows := r.insert(t, "a", "b")
			for _, mode := range []string{replicationMode, pollingMode} {
				// An open writer delays the switch until both relays have seen the old mode.
				r.arrive(t, rows)
				writer := r.db.Connect(t)
				if _, err := writer.Exec(t.Context(), `BEGIN; LOCK outbox IN ROW EXCLUSIVE MODE`); err != nil {
					t.Fatal(err)
				}
				oldMode := scalar[string](t, r, `SELECT '-mode=' || mode FROM outbox_relay WHERE outbox = 'outbox'::regclass`)
				for _, restarted := range steps {
					for _, i := range restarted {
						relays[i].Stop(t)
					}
					rows = append(rows, r.insert(t, "a", "b")...)
					for _, i := range restarted {
						relays[i] = r.launch(t, mode).Listening(t)
					}
					r.awaitLeader(t, oldMode, relays)
				}
				if _, err := writer.Exec(t.Context(), `ROLLBACK`); err != nil {
					t.Fatal(err)
				}
				rows = append(rows, r.insert(t, "a", "b")...)
				relays = r.awaitLeader(t, mode, relays)
				relays[0].Stop(t)
				rows = append(rows, r.insert(t, "a", "b")...)
				r.arrive(t, rows)
				relays = [2]*proctest.Relay{relays[1], r.launch(t, mode).Listening(t)}
			}
			relays[1].Stop(t)
			once(t, r.finish(t, relays[0], rows))
		})
	}
}

// The standby started before the outbox had a progress row, so it must not stream beside the poller.
func TestOldStandbyNoticesSwitchToPolling(t *testing.T) {
	t.Parallel()
	r := newRig(t, setup{plain: true})
	leader, standby := r.stream(t), r.launch(t).Listening(t)
	standby.Await(t, 0, waitingMessage)
	r.applyPollingDDL(t)
	standby.Send(t, syscall.SIGSTOP)
	leader.Stop(t)
	leader = r.stream(t, pollingMode)
	wait.Until(t, patience, "the lease is held", r.holds(`NOT active AND (SELECT lease_until > now() AND mode = 'polling' FROM outbox_relay WHERE outbox = 'outbox'::regclass)`))
	rows := r.insert(t, "a", "b")
	standby.Send(t, syscall.SIGCONT)
	standby.Await(t, 0, leaseMessage)
	standby.Stop(t)
	once(t, r.finish(t, leader, rows))
}

func TestSwitchToPollingPassesUnlistedTable(t *testing.T) {
	t.Parallel()
	r := newRig(t, setup{plain: true})
	r.run(t, `CREATE TABLE outbox_archive (LIKE outbox); DROP PUBLICATION outbox_relay; CREATE PUBLICATION outbox_relay FOR ALL TABLES`)
	r.stream(t, "-slot.create").Stop(t)
	r.applyPollingDDL(t)
	r.run(t, `INSERT INTO outbox_archive (id, aggregatetype, aggregateid, type) VALUES (gen_random_uuid(), 'a', 'k', 'T')`)
	rows := r.insert(t, "a", "b")
	p := r.stream(t, pollingMode)
	p.Await(t, 0, "mode changed")
	once(t, r.finish(t, p, append(rows, r.insert(t, "a")...)))
}

func TestUnusedSlotStaysReported(t *testing.T) {
	t.Parallel()
	r := newRig(t, setup{plain: true})
	r.stream(t).Stop(t)
	r.applyPollingDDL(t)
	for range 2 { // after the switch, and after a restart
		p := r.stream(t, pollingMode)
		p.Await(t, 0, "unused replication slot retains WAL")
		if log := p.Stderr(); !strings.Contains(log, "Dropping a slot loses the unsent events") {
			t.Errorf("the advice to drop the slot does not say what that loses:\n%s", log)
		}
		awaitBody(t, p, "/metrics", `outbox_relay_slot_retained_bytes\{.*\} [1-9]`)
		p.AwaitReady(t)
		if status := p.Get(t, "/status"); strings.Contains(status, "_lsn") || !strings.Contains(status, "unused_slot") {
			t.Errorf("want the unused slot and no LSN in %s", status)
		}
		p.Stop(t)
	}
}

func TestPollingSetupDoesNotHideLostSlot(t *testing.T) {
	t.Parallel()
	r := newRig(t, setup{plain: true})
	r.stream(t).Stop(t)
	r.dropIdleSlot(t)
	rows := r.insert(t, "a", "b")
	r.applyPollingDDL(t)
	rows = append(rows, r.insert(t, "a")...)
	r.launch(t, "-check").MustEnd(t, exitHuman)
	for range 2 { // the first attempt must not change the verdict
		r.launch(t).MustEnd(t, exitHuman, "-snapshot.mode when_needed")
	}
	p := r.stream(t, "-snapshot.mode", "when_needed")
	p.Await(t, 0, "mode changed")
	once(t, r.finish(t, p, append(rows, r.insert(t, "b")...)))
}
