// Package agreement_test checks that -setup, -check, the relay and the pruner agree about a database. For each state:
//
//  1. If -setup exits with 0, the application's role can insert, the relay becomes ready and delivers, and the pruner
//     deletes once the warnings about it are heeded. A second -setup changes nothing.
//  2. -check predicts whether the relay starts, with the same exit code and cause. So does the pruner's -check.
//  3. The printed repairs, executed as printed, reach a working relay in at most three rounds. Every committed event
//     then arrives, unless a message said that it would not.
//  4. After an ordinary mistake, the first remedy of each message delivers every waiting event, and replays no history
//     unless a message said so. The tests named TestAdvice check that, as an administrator who is no superuser.
//  5. With slot recovery, the log, -check and /status advise the simplest remedy. Following it delivers every event once
//     and in order, so neither a start nor -setup could do better. TestRemedies and TestCommonRemedies check that.
//
// To run more generated states, or one again:
//
//	go test ./test/agreement -timeout 30m -run Generated -seeds 500
//	go test ./test/agreement -run Generated -first 317 -seeds 1
package agreement_test

import (
	"flag"
	"fmt"
	"runtime"
	"slices"
	"testing"

	"go.uber.org/goleak"
	"golang.org/x/sync/errgroup"

	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
)

var (
	seeds     = flag.Uint64("seeds", 12, "number of generated states")
	firstSeed = flag.Uint64("first", 1, "seed of the first generated state")
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(proctest.WithShared(pgtest.WithShared(m))) }

// A role's name selects how it authenticates.
const hba = `local all all trust
host all scram_a,scram_b,scram_c,scram_d,scram_e 127.0.0.1/32 scram-sha-256
host all elsewhere 127.0.0.1/32 reject
host all all 127.0.0.1/32 trust
`

// TestCommonStates is the part of the named states that make test runs.
func TestCommonStates(t *testing.T) {
	verifyAll(t, pgtest.Shared(t), slices.DeleteFunc(namedStates(), func(s state) bool { return !s.common }))
}

func TestNamedStates(t *testing.T) {
	server := pgtest.New(t, pgserver.Config{Files: map[string][]byte{"pg_hba.conf": []byte(hba)}})
	verifyAll(t, server, slices.DeleteFunc(namedStates(), func(s state) bool { return s.common }))
}

func TestGeneratedStates(t *testing.T) {
	var states []state
	for seed := range *seeds {
		s := generate(*firstSeed + seed)
		s.name = fmt.Sprintf("seed %d", *firstSeed+seed)
		states = append(states, s)
	}
	verifyAll(t, pgtest.Shared(t), states)
}

func verifyAll(t *testing.T, server *pgserver.Server, states []state) {
	playAll(t, server, states, (*world).verify)
}

// playAll runs more states at once than there are cores, because each one mostly waits.
func playAll(t *testing.T, server *pgserver.Server, states []state, play func(*world)) {
	proctest.Build(t, procs.RelayPackage)
	proctest.Build(t, procs.PrunerPackage)
	var group errgroup.Group
	group.SetLimit(min(3*runtime.NumCPU(), 12))
	for _, s := range states {
		group.Go(func() error {
			t.Run(s.name, func(t *testing.T) {
				on := server
				if s.alone {
					on = pgtest.New(t, pgserver.Config{})
				} else if s.since > server.Major() {
					on = pgtest.SharedSince(t, s.since)
				}
				play(newWorld(t, on, s))
			})
			return nil
		})
	}
	if err := group.Wait(); err != nil {
		t.Fatal(err)
	}
}
