package main

import "fmt"

// tally sums up the rounds.
type tally struct {
	rounds, lost, inversions, foreign, changed, repeats int
	failed                                              []uint64 // seeds

	deployments, pruned, recoveries, interventions, redriven, exactlyOnce int
}

func (t *tally) add(r *round) {
	t.rounds++
	t.lost += len(r.report.Missing)
	t.inversions += len(r.report.Inversions)
	t.foreign += len(r.report.Foreign)
	t.changed += len(r.report.Changed)
	t.repeats += r.report.Repeats()
	t.pruned += r.pruned
	t.redriven += r.redriven
	t.recoveries += r.recoveries
	t.interventions += r.interventions
	if r.plan.deployment != nil {
		t.deployments++
	}
	if r.exactlyOnce() {
		t.exactlyOnce++
	}
	if len(r.problems) > 0 {
		t.failed = append(t.failed, r.plan.seed)
	}
}

// coverage shows how much the rounds have exercised.
func (t *tally) coverage() string {
	return fmt.Sprintf("%d rounds with actions: %d rows removed from the table, %d slot recoveries, %d operator interventions, %d dead letters resent; %d rounds judged exactly-once",
		t.deployments, t.pruned, t.recoveries, t.interventions, t.redriven, t.exactlyOnce)
}

// String is the last line of a run.
func (t *tally) String() string {
	return fmt.Sprintf("rounds=%d lost=%d inversions=%d foreign=%d changed=%d repeats=%d",
		t.rounds, t.lost, t.inversions, t.foreign, t.changed, t.repeats)
}
