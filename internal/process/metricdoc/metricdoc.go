// Package metricdoc implements -print-metrics.
package metricdoc

import (
	"context"
	"fmt"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/outbox-relay/outbox-relay/internal/config/options"
	"github.com/outbox-relay/outbox-relay/internal/process/buildinfo"
	"github.com/outbox-relay/outbox-relay/internal/process/metricdesc"
)

// Declare adds -print-metrics to a program. register must register all of the program's own metrics.
func Declare(group *options.Group, namespace string, register func(prometheus.Registerer)) {
	group.Info("print-metrics", "print all metrics with their types and labels as Markdown, and exit",
		func(context.Context, *options.InfoError) (string, error) {
			registry := &recordingRegistry{Registry: buildinfo.Registry(namespace, "")}
			register(registry)
			promhttp.HandlerFor(registry, promhttp.HandlerOpts{Registry: registry}) // registers its error counter
			return registry.markdown(namespace)
		})
}

// recordingRegistry remembers histogram vectors, because Gather omits a vector until it has a value.
type recordingRegistry struct {
	*prometheus.Registry
	histograms []*prometheus.HistogramVec
}

// MustRegister implements prometheus.Registerer.
func (r *recordingRegistry) MustRegister(collectors ...prometheus.Collector) {
	for _, collector := range collectors {
		if histogram, ok := collector.(*prometheus.HistogramVec); ok {
			r.histograms = append(r.histograms, histogram)
		}
	}
	r.Registry.MustRegister(collectors...)
}

// knownTypes returns the types of histogram vectors and of all metrics that have a value, by name.
func (r *recordingRegistry) knownTypes() (map[string]string, error) {
	families, err := r.Gather()
	if err != nil {
		return nil, fmt.Errorf("gather metrics: %w", err)
	}
	types := make(map[string]string)
	for _, family := range families {
		types[family.GetName()] = strings.ToLower(family.GetType().String())
	}
	for _, histogram := range r.histograms {
		metrics, err := metricdesc.List(histogram)
		if err != nil {
			return nil, err
		}
		types[metrics[0].Name] = "histogram"
	}
	return types, nil
}

// markdown returns two tables: the program's own metrics, then those of the Go runtime and the process.
func (r *recordingRegistry) markdown(namespace string) (string, error) {
	metrics, err := metricdesc.List(r)
	if err != nil {
		return "", err
	}
	types, err := r.knownTypes()
	if err != nil {
		return "", err
	}
	var own, runtime strings.Builder
	for _, metric := range metrics {
		table := &runtime
		if strings.HasPrefix(metric.Name, namespace+"_") {
			table = &own
		}
		kind, known := types[metric.Name]
		if !known {
			kind = typeByConvention(metric.Name)
		}
		fmt.Fprintf(table, "| `%s` | %s | %s | %s |\n", metric.Name, kind, strings.Join(metric.Labels, ", "), metric.MarkdownHelp())
	}
	const header = "| series | type | labels | meaning |\n|---|---|---|---|\n"
	return header + own.String() + "\n" + header + runtime.String(), nil
}

func typeByConvention(name string) string {
	if strings.HasSuffix(name, "_total") {
		return "counter"
	}
	return "gauge"
}
