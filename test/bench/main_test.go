package main

import (
	"bytes"
	"context"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.uber.org/goleak"

	"github.com/outbox-relay/outbox-relay/test/bench/floor"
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
	for _, args := range [][]string{{"-nonsense"}, {"extra"}, {"-parts", "lunch"}, {"-shapes", "("}, {"-rows", "-1"}} {
		var stdout, stderr bytes.Buffer
		if code := run(t.Context(), args, &stdout, &stderr); code != 2 || stdout.Len() > 0 || stderr.Len() == 0 {
			t.Errorf("%q: exit code %d, stdout %q, stderr %q; want 2 and a reason", args, code, &stdout, &stderr)
		}
	}
}

func TestGoals(t *testing.T) {
	t.Parallel()
	b := &board{names: []string{nameRelay, nameReceive, nameReader, nameProducer}, runs: map[string][]result{
		nameRelay:    {{speed: 80, memory: 40}, {speed: 90, memory: 65}, nil},
		nameReceive:  {{speed: 40}, {speed: 45}, {speed: 1}},
		nameReader:   {{speed: 100}, {speed: 200}, {speed: 1}},
		nameProducer: {{speed: 200}, {speed: 100}, {speed: 1}},
	}}
	want := [][]string{
		{"x", "peak memory", "≤ 64.0 MB", "65.0 MB", "**no**"}, // the worst round counts
		{"x", "rows/s to " + nameReceive, "≥ 1.80×", "2.00×", "yes"},
		{"x", "rows/s to " + nameSlower, "≥ 0.900×", "0.850×", "**no**"},
	}
	wanted := shape{goals: map[string]float64{nameReceive: 1.8, nameSlower: 0.9, nameTuned: 3}}
	if diff := cmp.Diff(want, goalLines("x", drainGoals(b, wanted))); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestNumbers(t *testing.T) {
	t.Parallel()
	for value, want := range map[float64]string{0: "0.000", 0.0541: "0.054", 1.654: "1.65", 12.34: "12.3", 999: "999", 54321.4: "54,321", 1234567: "1,234,567"} {
		if got := significant(value); got != want {
			t.Errorf("%v is printed as %s, want %s", value, got, want)
		}
	}
	if got := cell(thousands, sum([]float64{3, math.NaN(), 1})); got != "2 (1–3)" {
		t.Errorf("got %s", got)
	}
}

// TestEverything runs all parts, with hardly any rows and without Debezium, against real servers. What is measured is
// of no interest, that it can be is.
func TestEverything(t *testing.T) {
	if testing.Short() {
		t.Skip("it starts servers")
	}
	ctx, cancel := context.WithTimeout(t.Context(), 15*time.Minute)
	defer cancel()
	var stdout, stderr bytes.Buffer
	o, err := parse([]string{"-debezium=false", "-rows=300", "-rounds=1", "-seconds=1", "-shapes", "^1 row|100 kB|old|Avro", "-write"}, &stderr)
	if err != nil {
		t.Fatal(err)
	}
	o.docs, o.rates, o.brokerFlags = t.TempDir(), []int{500}, nil
	if err := measure(ctx, o, &stdout, &stderr); err != nil {
		t.Fatalf("%v\n%s", err, &stderr)
	}
	for _, want := range []string{
		`\| 1 row per transaction, 300 B, Unix socket +\| outbox-relay +\| [\d,]+ +\|`, `\| 10 rows per transaction, 100 kB +\| outbox-relay`,
		`\| 1 row per transaction, 300 B, TLS +\| outbox-relay`,
		`\| row leases +\| \d`, `\| outbox-relay, Avro +\| \d`, `\| 500 rows/s +\| outbox-relay +\| \d`, `\| 500 rows/s +\| recovery after kill -9`,
	} {
		if !regexp.MustCompile(want).Match(stdout.Bytes()) {
			t.Errorf("the report lacks %q", want)
		}
	}
	if t.Failed() || strings.Contains(stdout.String(), "–") && !strings.Contains(stdout.String(), "(") {
		t.Log(stdout.String())
	}
	page, err := os.ReadFile(filepath.Join(o.docs, "benchmark-results.md"))
	if err != nil || !bytes.Equal(page, stdout.Bytes()) {
		t.Errorf("benchmark-results.md is not what was printed (%v)", err)
	}
	if chart, err := os.ReadFile(filepath.Join(o.docs, "benchmarks.svg")); err != nil || !bytes.Contains(chart, []byte("</svg>")) {
		t.Errorf("benchmarks.svg is not there (%v)", err)
	}
}
