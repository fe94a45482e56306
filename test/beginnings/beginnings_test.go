package beginnings_test

import (
	"cmp"
	"flag"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/outbox-relay/outbox-relay/test/beginnings"
	"github.com/outbox-relay/outbox-relay/test/harness/need"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/release"
)

var (
	rounds      = flag.Uint64("rounds", 0, "how many new rounds TestSeeds runs")
	firstSeed   = flag.Uint64("first", 0, "`seed` of the first of those rounds; 0 takes the time")
	seeds       = listFlag("seeds", "comma-separated `seeds` that TestSeeds runs")
	versions    = listFlag("versions", "comma-separated major `versions` of PostgreSQL, of which each seed selects one")
	atOnce      = flag.Int("at-once", 10, "how many rounds run at the same time")
	waitTimeout = flag.Duration("wait-timeout", proctest.Patience, "the longest wait for anything that must happen")
	relayCommit = flag.String("relay", "", "run the programs of this `commit` instead of the current ones")
	showLogs    = flag.Bool("logs", false, "also log the plan and the programs' output of a round that passes")
)

func listFlag(name, usage string) *[]uint64 {
	var numbers []uint64
	flag.Func(name, usage, func(list string) error {
		for text := range strings.SplitSeq(list, ",") {
			number, err := strconv.ParseUint(text, 10, 64)
			if err != nil {
				return err
			}
			numbers = append(numbers, number)
		}
		return nil
	})
	return &numbers
}

func TestSeeds(t *testing.T) {
	all := *seeds
	first := cmp.Or(*firstSeed, uint64(time.Now().UnixMilli()))
	for i := range *rounds {
		all = append(all, first+i)
	}
	if len(all) == 0 {
		t.Skip("needs -rounds or -seeds")
	}
	runRounds(t, all)
}

// runRounds does not use t.Parallel, whose limit is the number of processors. A round waits for most of its time.
func runRounds(t *testing.T, seeds []uint64) {
	need.FullSuite(t, "PostgreSQL")
	binaries := buildPrograms(t)
	var running sync.WaitGroup
	places := make(chan struct{}, *atOnce)
	for _, seed := range seeds {
		places <- struct{}{}
		running.Go(func() {
			defer func() { <-places }()
			t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) { newRound(t, beginnings.Draw(seed), binaries).run() })
		})
	}
	running.Wait()
}

// binaries are the paths of the programs under test.
type binaries struct {
	relay  string
	pruner string
}

func buildPrograms(t *testing.T) binaries {
	t.Helper()
	if version := release.Version(*relayCommit); version != "" {
		return binaries{relay: release.Relay(t, version), pruner: release.Pruner(t, version)}
	}
	return binaries{relay: proctest.Build(t, procs.RelayPackage), pruner: proctest.Build(t, procs.PrunerPackage)}
}

// majorOf returns the version of PostgreSQL for a seed, or 0 for the default one.
func majorOf(seed uint64) int {
	if len(*versions) == 0 {
		return 0
	}
	return int((*versions)[seed%uint64(len(*versions))])
}

// repeatCommand returns the command that runs one round again.
func repeatCommand(seed uint64, major int) string {
	command := fmt.Sprintf("go test ./test/beginnings -run TestSeeds -args -seeds %d -versions %d", seed, major)
	if *relayCommit != "" {
		command += " -relay " + *relayCommit
	}
	return command
}
