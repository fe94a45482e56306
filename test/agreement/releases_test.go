package agreement_test

// These tests use the previous release as the oracle. An operator's script runs on a state with its programs, and again
// with the current ones. Whatever worked with the release must work in the same way.
//
// One state costs about four seconds of CPU, so by default only the deployments are compared. These commands compare
// all named states, and generated ones:
//
//	make releases
//	go test ./test/agreement -timeout 2h -run ReleasesOnGenerated -release.seeds 200
//	go test ./test/agreement -run ReleasesOnGenerated -first 17 -release.seeds 1

import (
	"flag"
	"fmt"
	"maps"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/release"
)

var (
	allNamed     = flag.Bool("release.all", false, "compare the previous release on every named state")
	releaseSeeds = flag.Uint64("release.seeds", 0, "number of generated states on which the releases are compared")
)

func TestReleasesOnNamedStates(t *testing.T) {
	all := deployments()
	if *allNamed {
		all = append(all, asDeployments(namedStates())...)
	}
	compareAll(t, all)
}

func TestReleasesOnGeneratedStates(t *testing.T) {
	if *releaseSeeds == 0 {
		t.Skip("needs -release.seeds")
	}
	var all []deployment
	for seed := range *releaseSeeds {
		all = append(all, generateDeployment(*firstSeed+seed))
	}
	compareAll(t, all)
}

func compareAll(t *testing.T, all []deployment) {
	proctest.Build(t, procs.RelayPackage)
	proctest.Build(t, procs.PrunerPackage)
	shared := pgtest.New(t, loggingServer())
	var group errgroup.Group
	group.SetLimit(min(3*runtime.NumCPU(), 12))
	for _, d := range all {
		group.Go(func() error {
			t.Run(d.name, func(t *testing.T) {
				server := shared
				if d.alone || d.tls || d.since > shared.Major() {
					server = d.ownServer(t, shared.Major())
				}
				d.compare(t, server)
			})
			return nil
		})
	}
	if err := group.Wait(); err != nil {
		t.Fatal(err)
	}
}

// compare runs the script with a release, and then with the current programs in two ways: on the database that the
// release leaves, and on a twin of the one that the release found, as in a new environment.
func (d deployment) compare(t *testing.T, server *pgserver.Server) {
	d.bin = filepath.Dir(release.Relay(t, release.Previous))
	var released behavior
	t.Run("upgrade", func(t *testing.T) {
		s := d.newScript(t, server)
		released = s.install(nil)
		prunes := len(released.pruned) == len(s.tables) || d.noPruner || released.prunerRejectsServer()
		if d.mustWork && (!released.delivers() || !prunes || released.setups[firstSetup].code != 0) {
			t.Fatal("the release does not work, so the state tests nothing")
		}
		if !released.delivers() {
			t.Logf("nothing to compare, because the release does not deliver: %s", released.relayOutput)
			return
		}
		if d.mustWork && len(released.logins[relaying]) == 0 {
			t.Fatal("the server's log shows no login of the relay")
		}
		t.Logf("the release delivers %q, prunes %q, and logs in as %q", released.records, released.pruned, released.logins)
		want := released.repeated()
		if len(released.records) < len(s.tables) && s.repairForUpgrade() {
			released.repaired = true
		}
		if released.repaired { // the current programs meet the repaired database, so the release must be observed on that too
			want = s.operate(nil).repeated()
		}
		s.useCurrentPrograms()
		s.requireSame(want, s.operate(&want))
	})
	if released.delivers() && released.setups[firstSetup].code == 0 {
		t.Run("new environment", func(t *testing.T) {
			s := d.newScript(t, server)
			s.useCurrentPrograms()
			s.requireSame(released, s.install(&released))
		})
	}
}

// difference is something that worked with a release, and does not with the current programs.
type difference struct {
	step   step
	what   string
	output string // of the current program
}

func (s *script) requireSame(released, current behavior) {
	for _, found := range differences(released, current) {
		s.t.Errorf("%s: %s\n%s", found.step, found.what, found.output)
	}
}

func differences(released, current behavior) (found []difference) {
	add := func(at step, output, format string, args ...any) {
		found = append(found, difference{at, fmt.Sprintf(format, args...), output})
	}
	for _, at := range slices.Sorted(maps.Keys(released.setups)) {
		if before, now := released.setups[at], current.setups[at]; before.code == 0 && now.code != 0 {
			add(at, now.output, "it exited with 0, and now exits with %d", now.code)
			if at == firstSetup { // everything else depends on it
				return found[len(found)-1:]
			}
		}
	}
	if !maps.Equal(released.records, current.records) {
		add(relaying, current.relayOutput, "the records were %q, and are now %q", released.records, current.records)
		return found // the pruner depends on the relay
	}
	if missing := without(released.backlog, current.backlog); len(missing) > 0 {
		add(relaying, current.relayOutput, "the older events %v are no longer sent", missing)
	}
	if len(released.pruned) > 0 && !slices.Equal(released.pruned, current.pruned) {
		add(pruning, current.prunerOutput, "it pruned %q, and now prunes %q", released.pruned, current.pruned)
	}
	if released.prunerRejectsServer() && !current.prunerRejectsServer() {
		add(pruning, current.prunerOutput, "it rejected the server's certificate, and no longer does")
	}
	for _, at := range []step{relaying, pruning} {
		if before, now := released.logins[at], current.logins[at]; len(before) > 0 && len(now) > 0 && !slices.Equal(before, now) {
			add(at, strings.Join(now, "\n"), "it logged in as %q, and now logs in as %q", before, now)
		}
	}
	return found
}

func without(all, others []int) []int {
	return slices.DeleteFunc(slices.Clone(all), func(n int) bool { return slices.Contains(others, n) })
}
