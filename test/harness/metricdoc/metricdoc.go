// Package metricdoc makes the tables of docs/metrics.md of what the programs register.
package metricdoc

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/outbox-relay/outbox-relay/internal/process/metricdesc"
)

var update = flag.Bool("update", false, "write docs/metrics.md anew")

// Compare demands that docs/metrics.md, seen from a program's folder, has the series of the program, whose names begin
// with prefix. With -update it writes them there.
func Compare(t *testing.T, reg prometheus.Collector, program, prefix string) {
	t.Helper()
	const path = "../../docs/metrics.md"
	table, err := Table(reg, prefix)
	if err != nil {
		t.Fatal(err)
	}
	have, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	before, rest, ok := strings.Cut(string(have), "<!-- "+program+" -->\n")
	_, after, closed := strings.Cut(rest, "<!-- end -->")
	if !ok || !closed {
		t.Fatalf("%s has no place for %s", path, program)
	}
	want := before + "<!-- " + program + " -->\n" + table + "<!-- end -->" + after
	if want == string(have) {
		return
	}
	if !*update {
		t.Fatalf("%s is not what %s registers; make docs makes it again", path, program)
	}
	if err := os.WriteFile(path, []byte(want), 0o644); err != nil {
		t.Fatal(err)
	}
}

// Table lists the series that begin with prefix, also those that have no value yet. The label slot, which is the same for
// all series of a relay, is left out.
func Table(reg prometheus.Collector, prefix string) (string, error) {
	metrics, err := metricdesc.List(reg)
	var rows []string
	for _, metric := range metrics {
		if strings.HasPrefix(metric.Name, prefix) {
			labels := slices.DeleteFunc(metric.Labels, func(label string) bool { return label == "slot" })
			rows = append(rows, fmt.Sprintf("| `%s` | %s | %s |\n", metric.Name, strings.Join(labels, ", "), metric.MarkdownHelp()))
		}
	}
	slices.Sort(rows)
	return "| series | labels | meaning |\n|---|---|---|\n" + strings.Join(rows, ""), err
}
