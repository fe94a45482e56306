package tenants_test

import (
	"context"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/judge"
	"github.com/outbox-relay/outbox-relay/test/harness/timed"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

var (
	churnSeed  = flag.Uint64("seed", 1, "seed of TestTenantsComeAndGo")
	churnSteps = flag.Int("steps", 8, "actions of TestTenantsComeAndGo in each mode")
)

const (
	steadyTenants = 30
	maxPause      = 5 * time.Second
)

// It does not run in parallel, because it measures time.
func TestTenantsComeAndGo(t *testing.T) {
	for _, mode := range []string{streaming, polling} {
		t.Run(mode, func(t *testing.T) {
			var steady []string
			for i := range steadyTenants {
				steady = append(steady, fmt.Sprint("t", i))
			}
			r := start(t, mode, steady)
			limit := r.pauseLimit()
			ctx, stop := context.WithCancel(t.Context())
			defer stop()
			load := &steadyLoad{rig: r, tenants: steady}
			conn, ended := r.Connect(), make(chan error, 1)
			go func() { ended <- load.run(ctx, conn) }()

			c := &churn{rig: r, load: load, random: rand.New(rand.NewPCG(*churnSeed, 0)), next: steadyTenants, locks: map[string]func(){}}
			for range *churnSteps {
				c.step()
			}
			c.lockOne(c.add(0))
			c.add(1)                            // with slot recovery, that starts one beside the lock
			for range limit/roundEvery/10 + 2 { // each wait has its own deadline
				c.awaitRounds(10)
			}
			for _, commit := range c.locks {
				commit()
			}
			report := r.judgeAfter(stop, ended)
			r.must(report.AtLeastOnce())
			t.Log(report)
			timed.AtMost(t, "the longest pause of the steady tenants", load.longest, limit)
		})
	}
}

// pauseLimit is maxPause, except on a machine so busy that a plain restart takes more than a fifth of that.
func (r *rig) pauseLimit() time.Duration {
	r.t.Helper()
	r.relay.Stop(r.t)
	started := time.Now()
	r.restart()
	r.requireFlowing()
	return max(maxPause, 5*time.Since(started))
}

// judgeAfter keeps the load running until the relay is back in its mode.
func (r *rig) judgeAfter(stop func(), ended <-chan error) judge.Report {
	r.t.Helper()
	r.awaitMode()
	stop()
	r.must(<-ended)
	return r.judge()
}

const roundEvery = 100 * time.Millisecond

// steadyLoad writes to a third of the steady tenants in each round, and measures how long their events take.
// It counts in rounds, so that a stall of the server or of this process is not taken for a pause of the relay.
type steadyLoad struct {
	*rig
	tenants []string
	rounds  atomic.Int64
	longest time.Duration
}

func (l *steadyLoad) run(ctx context.Context, conn *pgx.Conn) error {
	ticker := time.NewTicker(roundEvery)
	defer ticker.Stop()
	var pending []judge.Committed
	committedIn := map[string]int{}
	for round := 0; ctx.Err() == nil; round++ {
		for i := round % 3; i < len(l.tenants); i += 3 {
			var id string
			if err := conn.QueryRow(l.t.Context(), l.eventSQL(l.tenants[i])+` RETURNING id::text`).Scan(&id); err != nil {
				return err
			}
			pending, committedIn[id] = append(pending, judge.Committed{ID: id}), round
		}
		<-ticker.C
		if pending = l.Consumer.Missing(pending); len(pending) > 0 {
			l.longest = max(l.longest, time.Duration(round-committedIn[pending[0].ID]+1)*roundEvery)
		}
		l.rounds.Add(1)
	}
	return nil
}

// churn changes the other tenants.
type churn struct {
	*rig
	load    *steadyLoad
	random  *rand.Rand
	next    int
	tenants []string
	locks   map[string]func() // each commits the transaction that locks a tenant
}

func (c *churn) step() {
	c.t.Helper()
	free := slices.DeleteFunc(slices.Clone(c.tenants), func(tenant string) bool { return c.locks[tenant] != nil })
	c.random.Shuffle(len(free), func(i, j int) { free[i], free[j] = free[j], free[i] })
	switch action := c.random.IntN(7); {
	case action == 0 && len(c.locks) > 0:
		c.unlock(slices.Sorted(maps.Keys(c.locks))[0])
	case action <= 2 || len(free) == 0:
		c.add(c.random.IntN(3))
	case action <= 4:
		c.lockOne(free[0])
	default:
		c.drop(free[0])
	}
	c.awaitRounds(c.random.IntN(10))
}

func (c *churn) lockOne(tenant string) {
	c.t.Helper()
	c.t.Log("lock", tenant)
	c.write(tenant)
	c.locks[tenant] = c.lock(c.eventSQL(tenant) + `; LOCK ` + tenant + `.outbox`)
}

// add creates a tenant that writes some events before its setup.
func (c *churn) add(earlyEvents int) (tenant string) {
	c.t.Helper()
	tenant = fmt.Sprint("t", c.next)
	c.t.Log("add", tenant)
	c.next, c.tenants = c.next+1, append(c.tenants, tenant)
	c.create(tenant)
	for range earlyEvents {
		c.write(tenant)
	}
	c.setUp()
	c.write(tenant)
	return tenant
}

func (c *churn) unlock(tenant string) {
	c.t.Helper()
	c.t.Log("unlock", tenant)
	c.locks[tenant]()
	delete(c.locks, tenant)
	c.write(tenant)
}

// drop waits for the tenant's events, which would otherwise be dropped with it.
func (c *churn) drop(tenant string) {
	c.t.Helper()
	c.t.Log("drop", tenant)
	c.must(c.Consumer.WaitFor(c.Context(), slices.DeleteFunc(c.Committed(), func(e judge.Committed) bool { return e.Key != tenant })))
	c.Exec(`DROP SCHEMA ` + tenant + ` CASCADE`)
	c.tenants = slices.DeleteFunc(c.tenants, func(other string) bool { return other == tenant })
}

func (c *churn) awaitRounds(rounds int) {
	c.t.Helper()
	until := c.load.rounds.Load() + int64(rounds)
	wait.Until(c.t, deployment.Timeout, "the steady tenants have written", func(context.Context) error {
		if now := c.load.rounds.Load(); now < until {
			return fmt.Errorf("round %d of %d", now, until)
		}
		return nil
	})
}
