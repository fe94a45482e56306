package main

import (
	"bytes"
	"context"
	"io"
	"maps"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.uber.org/goleak"

	"github.com/outbox-relay/outbox-relay/test/bench/floor"
	"github.com/outbox-relay/outbox-relay/test/harness/need"
)

// TestMain makes the test program one of the contenders when a benchmark in it starts it as such.
func TestMain(m *testing.M) {
	if _, ok := floor.FromArgs(os.Args[1:]); ok {
		main()
	}
	goleak.VerifyTestMain(m)
}

func TestCommandLineErrors(t *testing.T) {
	t.Parallel()
	for _, args := range [][]string{{"-nonsense"}, {"extra"}, {"-parts", "lunch"}, {"-shapes", "("}, {"-rows", "-1"}, {"-shapes", "lunch"}} {
		var stdout, stderr bytes.Buffer
		if code := run(t.Context(), args, &stdout, &stderr); code != 2 || stdout.Len() > 0 || stderr.Len() == 0 {
			t.Errorf("%q: exit code %d, stdout %q, stderr %q; want 2 and a reason", args, code, &stdout, &stderr)
		}
	}
}

func TestSelectorRepeatsOneWorkload(t *testing.T) {
	t.Parallel()
	for _, c := range catalog() {
		args, err := exec.Command("sh", "-c", `printf '%s\n' `+c.selector()).Output()
		if err != nil {
			t.Fatal(err)
		}
		o, err := parse(append(strings.Split(strings.TrimSpace(string(args)), "\n"), "-full"), io.Discard)
		if err != nil {
			t.Fatalf("%s: %v", c.selector(), err)
		}
		if got := o.selected(); len(got) != 1 || got[0].title != c.title {
			t.Errorf("%s selects %d workloads, want only %q", c.selector(), len(got), c.title)
		}
	}
}

func TestGoals(t *testing.T) {
	t.Parallel()
	b := &board{Title: "x", Names: []string{nameRelay, nameReceive, nameBoth, nameBaseline}, Runs: map[string][]result{
		nameRelay:    {{speed: 80, memory: 40}, {speed: 90, memory: 65}, nil},
		nameReceive:  {{speed: 40, memory: 500}, nil, nil},
		nameBoth:     {{speed: 100}, {speed: 100}, {speed: 1}},
		nameBaseline: {{speed: 100}, {speed: 90}, {speed: 1}},
	}}
	b.goals = []goal{
		memoryGoal, faster(nameRelay, nameReceive, 1.8), faster(nameRelay, nameBoth, 1), faster(nameRelay, nameBaseline, 1), faster(nameRelay, nameTuned, 3),
	}
	want := [][]string{
		{"x", "Peak memory, MB", "≤ 64.0", "65.0", "NO"}, // the relay's worst round counts
		{"x", "Rows/s: outbox-relay ÷ pg_recvlogical", "≥ 1.80×", "2.00×", "yes"},
		{"x", "Rows/s: outbox-relay ÷ bare reader and producer", "≥ 1.00×", "0.85× (0.80×–0.90×)", "NO"},
		{"x", "Rows/s: outbox-relay ÷ baseline", "≥ 1.00×", "0.90× (0.80×–1.00×)", "within spread"},
	}
	if diff := cmp.Diff(want, goalLines(b)); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestDifferenceGoal(t *testing.T) {
	t.Parallel()
	b := &board{Title: "x", Names: []string{nameRelay, nameBaseline}, Runs: map[string][]result{
		nameRelay:    {{median: 1.5}, {median: 4}, {median: 3}},
		nameBaseline: {{median: 2}, {median: 2}, {median: 2}},
	}}
	b.goals = []goal{exceeds(nameRelay, nameBaseline, median, 1.5), exceeds(nameRelay, nameTuned, median, 1.5)}
	want := [][]string{{"x", "Median, ms: outbox-relay − baseline", "≤ 1.50", "1.00 (-0.500–2.00)", "yes"}}
	if diff := cmp.Diff(want, goalLines(b)); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestFailedRunKeepsTheOthers(t *testing.T) {
	t.Parallel()
	l := &lab{log: io.Discard}
	plan := trial{
		repetitions: repetitions{rounds: 3, referenceRounds: 1},
		timeout:     time.Millisecond,
		contenders:  []contender{{name: "good"}, {name: "hangs"}, {name: "reference", reference: true}},
	}
	calls := map[string]int{}
	b, err := l.compare(t.Context(), plan, func(ctx context.Context, c contender) (result, error) {
		if calls[c.name]++; c.name == "hangs" {
			<-ctx.Done()
			return nil, context.Cause(ctx)
		}
		return result{speed: 1}, nil
	})
	if err == nil || !strings.Contains(err.Error(), "hangs: timed out") {
		t.Errorf("error %v, want a timeout of the hanging contender", err)
	}
	if diff := cmp.Diff(map[string]int{"good": 3, "hangs": 1, "reference": 1}, calls); diff != "" {
		t.Errorf("runs (-want +got):\n%s", diff)
	}
	if b.completed("good") != 3 || b.completed("hangs") != 0 {
		t.Errorf("results: %v", b.Runs)
	}
}

func TestPublishedPageIsCurrent(t *testing.T) {
	t.Parallel()
	const repository = "../.."
	boards, err := loadResults(repository)
	if err != nil {
		t.Fatal(err)
	}
	root := emptyRoot(t)
	if err := publish(root, boards...); err != nil {
		t.Fatal(err)
	}
	for file := range generated {
		if diff := cmp.Diff(read(t, root, file), read(t, repository, file)); diff != "" {
			t.Errorf("%s is out of date; run go run ./test/bench -render (-want +got):\n%s", file, diff)
		}
	}
}

// emptyRoot returns a directory to publish into.
func emptyRoot(t *testing.T) string {
	t.Helper()
	root := t.TempDir()
	for _, file := range []string{resultsFile, pageFile} {
		if err := os.MkdirAll(filepath.Dir(filepath.Join(root, file)), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	return root
}

func read(t *testing.T, root, file string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(root, file))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestPublishKeepsOnlyOneRun(t *testing.T) {
	t.Parallel()
	measured := func(c comparison, command string, rate float64) *board {
		return &board{
			Section: c.section, Title: c.title, Facts: facts{Command: command}, Names: []string{nameRelay, nameBaseline}, goals: c.goals,
			Runs: map[string][]result{nameRelay: {{speed: rate}}, nameBaseline: {{speed: 999}}},
		}
	}
	root, all := emptyRoot(t), catalog()
	if err := publish(root, measured(all[0], "first command", 111), measured(all[1], "first command", 222)); err != nil {
		t.Fatal(err)
	}
	if err := publish(root, measured(all[1], "second command", 333)); err != nil {
		t.Fatal(err)
	}
	page := read(t, root, pageFile)
	for _, want := range []string{"333", "second command"} {
		if !strings.Contains(page, want) {
			t.Errorf("the page lacks %q:\n%s", want, page)
		}
	}
	for _, file := range []string{pageFile, chartFile, resultsFile} {
		text := read(t, root, file)
		if found := regexp.MustCompile(`(?i)[ >](111|222|999)\b|first command|baseline|goal`).FindString(text); found != "" {
			t.Errorf("%s contains %q", file, found)
		}
	}
}

func TestNumbers(t *testing.T) {
	t.Parallel()
	for value, want := range map[float64]string{0: "0.000", 0.0541: "0.054", 1.654: "1.65", 12.34: "12.3", 999: "999", 54321.4: "54,321", 1234567: "1,234,567"} {
		if got := significant(value); got != want {
			t.Errorf("%v is printed as %s, want %s", value, got, want)
		}
	}
	if got := rounded(54_361); got != "54,400" {
		t.Errorf("got %s", got)
	}
	if got := cell(thousands, sum([]float64{3, math.NaN(), 1})); got != "2 (1–3)" {
		t.Errorf("got %s", got)
	}
}

// TestEverySection runs one workload of each section against real servers, with hardly any rows and without Debezium.
// It checks that they can be measured, not the figures.
func TestEverySection(t *testing.T) {
	need.FullSuite(t, "PostgreSQL and Kafka")
	var stdout, stderr bytes.Buffer
	o, err := parse([]string{
		"-full", "-debezium=false", "-rows=300", "-rounds=1", "-time.limit=10m", "-write",
		"-shapes", "^1 row per transaction$|beside|to 100,000 open|options|distant broker|database, polling|^500|slot lost|verify, small|pruning, 300|long backlog|one table at|1% active|1% events|bulk job|ten times the rows|separate servers|split tables",
	}, &stderr)
	if err != nil {
		t.Fatal(err)
	}
	o.root, o.brokerFlags, o.outage, o.liveWarmUp = emptyRoot(t), nil, 0, 0
	o.partitions, o.settling, o.period, o.window = 2, 0, 200*time.Millisecond, 300*time.Millisecond
	if err := measure(t.Context(), o, &stdout, &stderr); err != nil {
		t.Fatalf("%v\n%s", err, &stderr)
	}
	boards, err := loadResults(o.root)
	if err != nil {
		t.Fatal(err)
	}
	unmeasured := maps.Clone(columns)
	page := read(t, o.root, pageFile)
	for _, b := range boards {
		delete(unmeasured, b.Section)
		for _, name := range b.Names {
			if b.completed(name) != 1 || !strings.Contains(page, "| "+name+" ") {
				t.Errorf("%s: %s has no published result", b.Title, name)
			}
		}
	}
	if len(unmeasured) > 0 {
		t.Errorf("sections without results: %v", unmeasured)
	}
	if !strings.Contains(stdout.String(), "## Goals") || strings.Contains(page, "Goals") {
		t.Error("the goals belong on the terminal, and only there")
	}
}
