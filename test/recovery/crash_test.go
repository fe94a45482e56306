package recovery_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
)

const slotCreationWaitsSQL = `SELECT EXISTS (SELECT FROM pg_stat_activity WHERE backend_type = 'walsender' AND wait_event = 'transactionid')`

// A step is one write to the progress row during a recovery, as a trigger condition.
type step struct {
	name string
	when string
}

var (
	stepsBeforeSlot = []step{
		{"switch to polling", `OLD.mode = 'replication' AND NEW.mode = 'polling'`},
		{"acquire the lease", `OLD.mode = 'polling' AND NEW.owner <> coalesce(OLD.owner, '')`},
		{"store polling progress", `OLD.mode = 'polling' AND NEW.done > OLD.done`},
	}
	stepsAfterSlot = []step{
		{"switch to replication", `OLD.mode = 'polling' AND NEW.mode = 'replication'`},
		{"take over the stream", `OLD.mode = 'replication' AND NEW.owner <> coalesce(OLD.owner, '')`},
		{"store a checkpoint", `OLD.mode = 'replication' AND NEW.done > OLD.done`},
	}
)

// gates stop the relay at the commit of each step, with an advisory lock per step.
type gates struct {
	*rig
	holder *pgx.Conn
	keys   map[step]int
}

func (r *rig) installGates(steps ...step) *gates {
	g := &gates{rig: r, holder: r.Connect(), keys: map[step]int{}}
	r.Exec(`CREATE FUNCTION gate() RETURNS trigger LANGUAGE plpgsql AS $$
		BEGIN PERFORM pg_advisory_xact_lock_shared(TG_ARGV[0]::int8); RETURN NULL; END $$`)
	for key, s := range steps {
		g.keys[s] = key
		r.Exec(fmt.Sprintf(`CREATE CONSTRAINT TRIGGER gate_%[1]d AFTER UPDATE ON outbox_relay INITIALLY DEFERRED
			FOR EACH ROW WHEN (%[2]s) EXECUTE FUNCTION public.gate(%[1]d)`, key, s.when))
	}
	return g
}

// killAt starts a relay and kills it while it commits a step. The commit then succeeds or fails.
func (g *gates) killAt(s step, commits bool) {
	g.t.Helper()
	g.t.Logf("kill at %q; commits: %t", s.name, commits)
	const waiters = ` FROM pg_locks WHERE locktype = 'advisory' AND objid = $1::int AND NOT granted`
	_, err := g.holder.Exec(g.Context(), `SELECT pg_advisory_lock($1)`, g.keys[s])
	g.must(err)
	g.restart()
	g.Await(`SELECT count(*) > 0`+waiters, g.keys[s])
	g.relay.Kill(g.t)
	if !commits {
		g.Exec(`SELECT pg_terminate_backend(pid, 60000)`+waiters, g.keys[s])
	}
	_, err = g.holder.Exec(g.Context(), `SELECT pg_advisory_unlock_all()`)
	g.must(err)
	// A walsender that has begun to create a slot waits for the open writers, and may not notice that its client is gone.
	g.Exec(`SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = 'outbox_relay' AND backend_type = 'walsender'`)
	g.awaitRelayGone()
}

// awaitRelayGone also expires the dead relay's lease, which only saves the wait for it.
func (r *rig) awaitRelayGone() {
	r.t.Helper()
	r.Await(`SELECT NOT EXISTS (SELECT FROM pg_stat_activity WHERE usename = 'outbox_relay')`)
	r.Exec(`UPDATE outbox_relay SET lease_until = least(lease_until, now())`)
}

func TestKillAtEachStep(t *testing.T) {
	onBothVersions(t, func(t *testing.T, server pgserver.Config) {
		r := start(t, deployment.Config{Server: server, FakeKafka: true})
		r.relay.Kill(t)
		r.awaitRelayGone()
		g := r.installGates(slices.Concat(stepsBeforeSlot, stepsAfterSlot)...)
		killAtEach := func(steps []step) {
			for _, s := range steps {
				g.killAt(s, false)
				g.killAt(s, true)
			}
		}
		r.AwaitWrites()
		r.InvalidateSlot() // a kill after the switch leaves this slot to be dropped later

		commit := r.openWriter() // delays the new slot
		killAtEach(stepsBeforeSlot)

		t.Log("kill while the slot is created")
		r.restart()
		r.Await(slotCreationWaitsSQL)
		r.relay.Kill(t)
		commit()
		r.awaitRelayGone()

		killAtEach(stepsAfterSlot)
		r.restart()
		r.awaitCheckpoint()
		r.RequireDelivered()
	})
}

func TestNewSlotIsLostBeforeItIsUsed(t *testing.T) {
	t.Parallel()
	r := start(t, deployment.Config{FakeKafka: true})
	r.relay.Kill(t)
	r.awaitRelayGone()
	toReplication := stepsAfterSlot[0]
	g := r.installGates(toReplication)
	r.DropSlot()
	g.killAt(toReplication, false)
	r.InvalidateSlot()
	g.killAt(toReplication, true) // no checkpoint of the new slot exists yet
	r.AwaitWrites()
	r.DropSlot()
	r.CreateSlot()
	r.restart()
	r.awaitCheckpoint()
	r.RequireDelivered()
}
