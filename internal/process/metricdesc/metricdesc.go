// Package metricdesc lists the metrics of a Prometheus collector, including those that have no value yet.
package metricdesc

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
)

// Metric describes all series of one name.
type Metric struct {
	Name   string
	Help   string
	Labels []string // sorted
}

// MarkdownHelp returns the help text, escaped for a table cell.
func (m Metric) MarkdownHelp() string {
	return strings.NewReplacer("|", `\|`, "\n", " ", "<", "&lt;").Replace(m.Help)
}

// List returns the collector's metrics, sorted by name.
func List(collector prometheus.Collector) ([]Metric, error) {
	descriptions := make(chan *prometheus.Desc)
	go func() {
		defer close(descriptions)
		collector.Describe(descriptions)
	}()
	var metrics []Metric
	var errs []error
	for description := range descriptions {
		metric, err := parse(description)
		metrics, errs = append(metrics, metric), append(errs, err)
	}
	slices.SortFunc(metrics, func(a, b Metric) int { return strings.Compare(a.Name, b.Name) })
	return slices.CompactFunc(metrics, func(a, b Metric) bool { return a.Name == b.Name }), errors.Join(errs...)
}

const quoted = `"(?:[^"\\]|\\.)*"`

// client_golang exposes a description only as text:
//
//	Desc{fqName: "x_total", help: "What.", unit: "", constLabels: {slot="s"}, variableLabels: {topic}}
var (
	descPattern   = regexp.MustCompile(`^Desc\{fqName: "([^"]+)", help: (` + quoted + `), .*constLabels: \{(.*)\}, variableLabels: \{(.*)\}\}$`)
	constantLabel = regexp.MustCompile(`(\w+)=` + quoted)
	variableLabel = regexp.MustCompile(`\w+`)
)

func parse(description *prometheus.Desc) (Metric, error) {
	match := descPattern.FindStringSubmatch(description.String())
	if match == nil {
		return Metric{}, fmt.Errorf("unexpected format of metric description %s", description)
	}
	help, err := strconv.Unquote(match[2])
	if err != nil {
		return Metric{}, fmt.Errorf("parse help of metric %s: %w", match[1], err)
	}
	labels := variableLabel.FindAllString(match[4], -1)
	for _, label := range constantLabel.FindAllStringSubmatch(match[3], -1) {
		labels = append(labels, label[1])
	}
	slices.Sort(labels)
	return Metric{Name: match[1], Help: help, Labels: labels}, nil
}
