package beginnings_test

import (
	"slices"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/beginnings"
)

const sampledSeeds = 3000

func TestPlansArePossible(t *testing.T) {
	t.Parallel()
	required := []beginnings.Action{beginnings.SetUp, beginnings.StartKafka, beginnings.StartRelay}
	needsEarlier := map[beginnings.Action]beginnings.Action{
		beginnings.CreateAllTopics:     beginnings.CreateFirstTopic,
		beginnings.CreateFirstTopic:    beginnings.StartKafka,
		beginnings.ResumeRelays:        beginnings.StopRelays,
		beginnings.StartPruner:         beginnings.SetUp,
		beginnings.CreateJoiningTable:  beginnings.SetUp,
		beginnings.PublishJoiningTable: beginnings.CreateJoiningTable,
		beginnings.SetUpJoiningTable:   beginnings.CreateJoiningTable,
	}
	for seed := range uint64(sampledSeeds) {
		plan := beginnings.Draw(seed)
		var done []beginnings.Action
		for _, step := range plan.Steps {
			earlier, needed := needsEarlier[step.Action]
			if step.Writes.Table != "" && plan.Layout == beginnings.Created {
				earlier, needed = beginnings.SetUp, true
			}
			if needed && !slices.Contains(done, earlier) {
				t.Fatalf("%q comes before %q in %s", step.Action, earlier, plan)
			}
			done = append(done, step.Action)
		}
		for _, action := range required {
			if !slices.Contains(done, action) {
				t.Fatalf("%q is missing in %s", action, plan)
			}
		}
	}
}

// The suite exists for the orders that nobody thought of, so neither of two parts may always come first.
func TestPartsArriveInBothOrders(t *testing.T) {
	t.Parallel()
	parts := []beginnings.Action{beginnings.SetUp, beginnings.Write, beginnings.CreateSlot, beginnings.StartKafka, beginnings.StartRelay}
	type order struct{ first, second beginnings.Action }
	seen := map[order]bool{}
	for seed := range uint64(sampledSeeds) {
		var arrived []beginnings.Action
		for _, step := range beginnings.Draw(seed).Steps {
			if slices.Contains(arrived, step.Action) {
				continue
			}
			for _, earlier := range arrived {
				seen[order{earlier, step.Action}] = true
			}
			arrived = append(arrived, step.Action)
		}
	}
	for _, first := range parts {
		for _, second := range parts {
			if first != second && !seen[order{first, second}] {
				t.Errorf("%q never comes before %q", first, second)
			}
		}
	}
}
