package upgrade_test

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/release"
)

func TestReleasedMetrics(t *testing.T) {
	t.Parallel()
	printed := func(p programs) string {
		return rawOutput(t, p.relay, nil, "-print-metrics") + rawOutput(t, p.pruner, nil, "-print-metrics")
	}
	checkSurface(t, "metrics",
		func(version release.Version) []string {
			// The second release lacks -print-metrics, but its page of metrics was generated from the code.
			return metricEntries(printed(released(t, version)) + readFile(t, filepath.Join(release.Source(t, version), "docs/metrics.md")))
		},
		func([]string) []string { return metricEntries(printed(current(t))) })
}

var metricRow = regexp.MustCompile("(?m)^\\| `(outbox_\\w+)` \\|(?: (counter|gauge|histogram) \\|)? ([\\w, ]*) \\|")

// metricEntries lists the name, the type and each label of the metrics in a Markdown table.
func metricEntries(markdown string) (entries []string) {
	for _, row := range metricRow.FindAllStringSubmatch(markdown, -1) {
		name, kind, labels := row[1], row[2], row[3]
		entries = append(entries, name, strings.TrimSpace(name+" "+kind))
		for label := range strings.FieldsSeq(strings.ReplaceAll(labels, ",", " ")) {
			entries = append(entries, name+"{"+label+"}")
		}
	}
	return entries
}

func TestReleasedAlerts(t *testing.T) {
	t.Parallel()
	alerts := func(root string) []string {
		return regexp.MustCompile(`alert: \w+`).FindAllString(readFile(t, filepath.Join(root, "deploy/prometheus/alerts.yml")), -1)
	}
	checkSurface(t, "alerts",
		func(version release.Version) []string { return alerts(release.Source(t, version)) },
		func([]string) []string { return alerts("../..") })
}
