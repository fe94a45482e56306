package main

import (
	"io"
	"slices"
	"strings"
	"testing"
)

func mustParse(t *testing.T, args ...string) options {
	t.Helper()
	o, err := parse(args, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	return o
}

func TestRunOfSomeSectionsKeepsTheOthers(t *testing.T) {
	t.Parallel()
	root := emptyRoot(t)
	write := func(command string, args ...string) (page string) {
		o := mustParse(t, args...)
		o.root = root
		boards, err := o.keptResults()
		if err != nil {
			t.Fatal(err)
		}
		c, one, four := o.selected()[0], relaysName(1), relaysName(mostRelays)
		boards = append(boards, &board{
			Section: c.section, Title: c.title, Facts: facts{Command: command}, Names: []string{one, four},
			Runs: map[string][]result{one: {{combinedCPU: 20, serverCPU: 10, capacity: 100}}, four: {{combinedCPU: 22, serverCPU: 12, capacity: 350}}},
		})
		if err := publish(root, boards...); err != nil {
			t.Fatal(err)
		}
		return read(t, root, pageFile)
	}
	write("main run")
	write("earlier scaling run", "-parts=scaling", "-shapes=polling")
	page := write("later scaling run", "-parts=scaling")
	for _, want := range []string{
		"**Run A** was `main run`", "**Run B** was `later scaling run`", "from run B.\n\nFour relays", "| separate servers | 1.10× | 1.20× | 3.50× |",
	} {
		if !strings.Contains(page, want) {
			t.Errorf("the page lacks %q:\n%s", want, page)
		}
	}
	if strings.Contains(read(t, root, resultsFile), "earlier scaling run") {
		t.Error("the scaling section mixes two runs")
	}
	if page := write("whole run"); strings.Contains(page, "main run") || strings.Contains(page, "later scaling run") {
		t.Errorf("earlier results remain:\n%s", page)
	}
}

func TestOnlyQuotedComparisonsGetMoreRounds(t *testing.T) {
	t.Parallel()
	o := mustParse(t, "-write", "-rounds=2", "-reference.rounds=1")
	got := []repetitions{o.repetitionsOf(comparison{quoted: true}), o.repetitionsOf(comparison{})}
	if want := []repetitions{{rounds: 3, referenceRounds: 3}, {rounds: 2, referenceRounds: 1}}; !slices.Equal(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
