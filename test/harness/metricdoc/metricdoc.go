// Package metricdoc makes the tables of docs/metrics.md of what the programs register.
package metricdoc

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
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

// Prometheus's library shows a description only as text, which this takes apart:
//
//	Desc{fqName: "x_total", help: "What.", unit: "", constLabels: {slot="s"}, variableLabels: {topic}}
var (
	descText = regexp.MustCompile(`^Desc\{fqName: ("(?:[^"\\]|\\.)*"), help: ("(?:[^"\\]|\\.)*"), .*constLabels: \{(.*)\}, variableLabels: \{(.*)\}\}$`)
	constant = regexp.MustCompile(`([A-Za-z_]\w*)="(?:[^"\\]|\\.)*"`)
	variable = regexp.MustCompile(`[A-Za-z_]\w*`)
)

// Table lists the series that begin with prefix, also those that have no value yet. The label slot, which is the same for
// all series of a relay, is left out.
func Table(reg prometheus.Collector, prefix string) (string, error) {
	descriptions := make(chan *prometheus.Desc)
	go func() {
		defer close(descriptions)
		reg.Describe(descriptions)
	}()
	var rows []string
	var err error
	for d := range descriptions {
		m := descText.FindStringSubmatch(d.String())
		if m == nil {
			err = fmt.Errorf("describe the metric %s: its description has another form than expected", d)
			continue
		}
		labels := variable.FindAllString(m[4], -1)
		for _, label := range constant.FindAllStringSubmatch(m[3], -1) {
			if label[1] != "slot" {
				labels = append(labels, label[1])
			}
		}
		slices.Sort(labels)
		if name := unquote(m[1]); strings.HasPrefix(name, prefix) {
			rows = append(rows, fmt.Sprintf("| `%s` | %s | %s |\n", name, strings.Join(labels, ", "), cell.Replace(unquote(m[2]))))
		}
	}
	slices.Sort(rows)
	return "| series | labels | meaning |\n|---|---|---|\n" + strings.Join(rows, ""), err
}

func unquote(s string) string {
	u, err := strconv.Unquote(s)
	if err != nil {
		return s
	}
	return u
}

// cell keeps a help text from breaking its row.
var cell = strings.NewReplacer("|", `\|`, "\n", " ", "<", "&lt;")
