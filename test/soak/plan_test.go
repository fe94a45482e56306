package main

import (
	"slices"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/judge"
)

// TestPlans draws many rounds: each must be the same again, each fault must be able to happen, and all must happen.
func TestPlans(t *testing.T) {
	t.Parallel()
	kinds := allKinds()
	drawn := map[string]int{}
	for seed := range uint64(3000) {
		p := draw(seed, kinds, "")
		if again := draw(seed, kinds, ""); again.String() != p.String() || again.load.Seed != p.load.Seed {
			t.Errorf("seed %d gives two plans: %s, and %s", seed, &p, &again)
		}
		drawn[p.shape]++
		uses := map[string]bool{}
		for _, f := range p.faults {
			drawn[f.kind.name]++
			for _, what := range f.kind.uses {
				if uses[what] { // they would heal each other
					t.Errorf("seed %d: two faults use the %s: %s", seed, what, &p)
				}
				uses[what] = true
			}
			if d := p.deployment; f.kind.action && (d == nil || !f.kind.fitsLayout(d.layout) || f.kind.losesSlot && !d.recover) || (d != nil && f.kind.alone && !p.idle) {
				t.Errorf("seed %d: %s does not fit the deployment: %s", seed, f, &p)
			}
			if f.at >= p.length || f.lasts <= 0 {
				t.Errorf("seed %d: %s in a load of %v", seed, f, p.length)
			}
		}
		if len(p.faults) == 0 || p.patient && (len(p.faults) != 1 || !p.faults[0].kind.stops) {
			t.Errorf("seed %d: no fault, or none that shows whether readiness follows: %s", seed, &p)
		}
	}
	for _, k := range kinds {
		if drawn[k.name] == 0 {
			t.Errorf("%s is never drawn", k.name)
		}
	}
	for _, s := range shapes {
		if drawn[s.name] == 0 {
			t.Errorf("%s is never drawn", s.name)
		}
	}
}

// A change to the kinds or their weights changes what a seed draws. Choose new seeds then.
func TestCISeeds(t *testing.T) {
	t.Parallel()
	var drawn, transactional []string
	for _, seed := range ciSeeds {
		if drawsBusy(seed) {
			t.Errorf("seed %d draws a busy database, which takes too long for a fixed seed", seed)
		}
		for _, f := range draw(seed, allKinds(), "").faults {
			if drawn = append(drawn, f.kind.name); seed%2 == 1 {
				transactional = append(transactional, f.kind.name)
			}
		}
	}
	for _, name := range []string{
		"sequence-set-back", "sequence-raised", "truncate-restart", "id-ahead-same-transaction", "id-ahead-earlier-transaction",
		"columns-changed", "table-swapped", "partitions-rotated", "role-settings", "slot-invalidated",
		"relay-overtaken", "pg-restart-immediate", "kafka-lost-answers", "leader-moves",
		"slot-advanced-while-down", "slot-replaced-by-advanced-copy", "schema-unpublished-while-down", "publication-dropped",
		"synchronous-standby-absent", "synchronous-failover", "leader-without-kafka", "standby-without-kafka", "tenant-locked",
	} {
		if !slices.Contains(drawn, name) {
			t.Errorf("no seed draws %s", name)
		}
	}
	for _, name := range []string{
		"mode-switched", "slot-dropped", "slot-recreated", "relay-kill", "table-unpublished", "tenant-dropped",
		deadLettersRedriven, secondRelayDown, columnAdded,
	} {
		if !slices.Contains(transactional, name) {
			t.Errorf("no odd seed draws %s", name)
		}
	}
}

func TestIdleRounds(t *testing.T) {
	t.Parallel()
	const rounds = 4000
	kinds, idle := allKinds(), 0
	drawn := map[string]bool{}
	for seed := range uint64(rounds) {
		p := draw(seed, kinds, "")
		if !p.idle {
			continue
		}
		idle++
		if p.deployment == nil || (!p.polling && !p.deployment.recover) {
			t.Errorf("seed %d has no progress table: %s", seed, &p)
		}
		for _, f := range p.faults {
			drawn[f.kind.name] = true
		}
	}
	if idle < rounds/25 || idle > rounds/16 {
		t.Errorf("%d of %d rounds are idle, want about one in 20", idle, rounds)
	}
	for _, name := range idleFaults {
		if !drawn[name] {
			t.Errorf("%s never follows an idle time", name)
		}
	}
}

func TestCISeedsWithIdleTime(t *testing.T) {
	t.Parallel()
	var drawn []string
	for _, seed := range ciSeeds {
		if p := draw(seed, allKinds(), ""); p.idle && !p.polling {
			for _, f := range p.faults {
				drawn = append(drawn, f.kind.name)
			}
		}
	}
	if want := []string{"switchover", "relay-kill", "slot-recreated"}; !slices.Equal(drawn, want) {
		t.Errorf("the idle rounds draw %q, want %q", drawn, want)
	}
}

func TestTallyIsTheLastLine(t *testing.T) {
	t.Parallel()
	var sum tally
	sum.add(&round{plan: plan{seed: 7}, problems: []string{"late"}, report: judge.Report{
		Missing: make([]judge.Committed, 2), Inversions: make([]judge.Inversion, 1), Foreign: make([]judge.Record, 3),
		Changed: make([]judge.Change, 4), Repeated: []judge.Repeat{{ID: "a", Times: 3}},
	}})
	if got, want := sum.String(), "rounds=1 lost=2 inversions=1 foreign=3 changed=4 repeats=2"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
