package main

import (
	"math"
	"slices"
)

// metric is something that is measured, as the head of its column.
type metric struct {
	name  string
	print func(float64) string
}

var (
	speed     = &metric{"rows/s", thousands}
	cpu       = &metric{"CPU s per million rows", significant}
	serverCPU = &metric{"PostgreSQL's", significant}
	brokerCPU = &metric{"Kafka's", significant}
	wal       = &metric{"WAL, bytes per row", thousands}
	memory    = &metric{"peak memory, MB", significant}

	median   = &metric{"p50, ms", significant}
	tail     = &metric{"p99, ms", significant}
	share    = &metric{"CPU, % of a core", significant}
	first    = &metric{"start to first record, s", significant}
	recovery = &metric{"recovery after kill -9, s", significant}
)

// result is what one run of a contender has shown.
type result map[*metric]float64

// board holds the results of several contenders under the same conditions.
type board struct {
	title string
	names []string            // of the contenders; the first is the one that it is about
	runs  map[string][]result // by contender and round; nil for a run that has failed
}

// values are those of a contender by round, NaN where it has none.
func (b *board) values(name string, m *metric) []float64 {
	if name == nameSlower {
		slower, producer := b.values(nameReader, m), b.values(nameProducer, m)
		for i := range slower {
			slower[i] = min(slower[i], producer[i])
		}
		return slower
	}
	all := slices.Repeat([]float64{math.NaN()}, len(b.runs[b.names[0]]))
	for round, r := range b.runs[name] {
		if value, ok := r[m]; ok {
			all[round] = value
		}
	}
	return all
}

// ratios compare the first contender with another, round by round. What slowed the machine in one round slowed both,
// so the ratios vary less than the measurements do.
func (b *board) ratios(to string, m *metric) []float64 {
	all := b.values(b.names[0], m)
	for i, value := range b.values(to, m) {
		all[i] /= value
	}
	return all
}

// spread sums up repeated measurements. The median is what counts; the others show how far to trust it.
type spread struct{ median, min, max float64 }

// sum sums up values of which some may be NaN. Without any other all is NaN.
func sum(values []float64) spread {
	known := slices.DeleteFunc(slices.Clone(values), math.IsNaN)
	if len(known) == 0 {
		return spread{math.NaN(), math.NaN(), math.NaN()}
	}
	slices.Sort(known)
	n := len(known)
	return spread{(known[(n-1)/2] + known[n/2]) / 2, known[0], known[n-1]}
}

// String is the progress of one run.
func (r result) String() string {
	if delay, ok := r[median]; ok {
		return significant(delay) + " " + median.name
	}
	return thousands(r[speed]) + " " + speed.name
}
