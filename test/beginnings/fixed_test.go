package beginnings_test

import (
	"flag"
	"os"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/outbox-relay/outbox-relay/test/beginnings"
)

// fixedSeeds run in CI, the longest first. Each has found a fault, and fails with -relay=bd249f3b.
var fixedSeeds = []uint64{
	1714, // a restart while a transaction outlasts the change to the stream loses deleted events
	1472, // many rollbacks during a first start duplicate events despite exactly-once delivery
	1587, // the first slot waits for Kafka
	224,  // the rows from before a hand-made slot are skipped
	1995, // the relay dies at its slot's creation, and then skips a row that committed meanwhile
	845,  // the rows of a joining table are skipped
	1238, // another tool's publication makes the relay replace its slot
}

func TestFixedBeginnings(t *testing.T) { runRounds(t, fixedSeeds) }

var update = flag.Bool("update", false, "record the plans of the fixed seeds")

// A change to the drawing can give a seed another plan, which would pass without testing what the seed is there for.
func TestFixedSeedsKeepTheirPlans(t *testing.T) {
	t.Parallel()
	const file = "testdata/fixed-plans.txt"
	var plans []string
	for _, seed := range fixedSeeds {
		plans = append(plans, beginnings.Draw(seed).String()+"\n")
	}
	drawn := strings.Join(plans, "\n")
	if *update {
		if err := os.WriteFile(file, []byte(drawn), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	recorded, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(string(recorded), drawn); diff != "" {
		t.Errorf("the plans have changed; find seeds that still fail with the faulty commit, and then run this test with -update:\n%s", diff)
	}
}
