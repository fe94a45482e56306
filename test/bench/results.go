package main

import (
	"math"
	"slices"
)

// metric is something that is measured, by its key in the results file.
type metric string

const (
	speed      metric = "rows_per_s"
	steady     metric = "steady_rows_per_s"
	secondHalf metric = "second_half_rows_per_s"
	duration   metric = "duration_s"
	cpu        metric = "cpu_us_per_row"
	serverCPU  metric = "postgres_cpu_us_per_row"
	brokerCPU  metric = "kafka_cpu_us_per_row"
	totalCPU   metric = "relay_and_postgres_cpu_s"
	wal        metric = "wal_bytes_per_row"
	memory     metric = "peak_mb"

	median   metric = "p50_ms"
	tail     metric = "p99_ms"
	share    metric = "cpu_percent"
	first    metric = "startup_s"
	recovery metric = "restart_s"

	serverLoad metric = "postgres_cpu_ms_per_s"
	statements metric = "statements_per_s"
	walRate    metric = "wal_bytes_per_s"
	ready      metric = "ready_s"
	prunerPass metric = "pruner_pass_cpu_s"

	programLoad      metric = "cpu_ms_per_s"
	backendLoad      metric = "backend_cpu_ms_per_s"
	walsenderLoad    metric = "walsender_cpu_ms_per_s"
	progressVersions metric = "progress_row_versions_per_s"
	transactionRate  metric = "transactions_per_s"

	highestLatency metric = "highest_latency_s"
	spilled        metric = "spilled_mb"

	resumed      metric = "first_event_s"
	streamsAgain metric = "streaming_again_s"

	verifySpeed  metric = "verified_rows_per_s"
	verifyMemory metric = "verify_peak_mb"

	pruneSpeed      metric = "pruned_rows_per_s"
	commitTail      metric = "commit_p99_ms"
	commitTailAlone metric = "commit_p99_without_pruner_ms"

	buffers    metric = "outbox_buffers"
	kafkaBytes metric = "kafka_sent_mb"
	pause      metric = "longest_wait_ms"

	combinedCPU metric = "total_cpu_us_per_row"
	relayCPU    metric = "relay_cpu_us_per_row"
	capacity    metric = "estimated_rows_per_s"
)

// format says how a metric is shown.
type format struct {
	heading string
	print   func(float64) string
	peak    bool // the highest run counts, not the median
}

var formats = map[metric]format{
	speed:        {heading: "Rows/s", print: rounded},
	steady:       {heading: "Rows/s after first record", print: rounded},
	duration:     {heading: "Duration, s", print: significant},
	cpu:          {heading: "CPU, µs/row", print: significant},
	serverCPU:    {heading: "PostgreSQL CPU, µs/row", print: significant},
	brokerCPU:    {heading: "Kafka CPU, µs/row", print: significant},
	totalCPU:     {heading: "Relay and PostgreSQL CPU, s", print: significant},
	wal:          {heading: "WAL, B/row", print: thousands},
	memory:       {heading: "Peak memory, MB", print: significant, peak: true},
	median:       {heading: "Median, ms", print: significant},
	tail:         {heading: "p99, ms", print: significant},
	share:        {heading: "CPU, % of a core", print: significant},
	first:        {heading: "Startup, s", print: significant},
	recovery:     {heading: "Restart, s", print: significant},
	secondHalf:   {heading: "Rows/s in the second half", print: rounded},
	serverLoad:   {heading: "PostgreSQL CPU, ms/s", print: significant},
	statements:   {heading: "Statements/s", print: thousands},
	walRate:      {heading: "WAL, B/s", print: rounded},
	ready:        {heading: "Ready after, s", print: significant},
	prunerPass:   {heading: "Pruner pass, CPU s", print: significant},
	resumed:      {heading: "First new event, s", print: significant},
	streamsAgain: {heading: "Streaming again, s", print: significant},
	verifySpeed:  {heading: "Verified rows/s", print: rounded},
	verifyMemory: {heading: "Peak memory of -verify, MB", print: significant, peak: true},
	buffers:      {heading: "Buffers read", print: thousands},
	kafkaBytes:   {heading: "Read from Kafka, MB", print: significant},
	pause:        {heading: "Longest wait, ms", print: significant},

	programLoad:      {heading: "CPU, ms/s", print: significant},
	backendLoad:      {heading: "SQL CPU, ms/s", print: significant},
	walsenderLoad:    {heading: "Walsender CPU, ms/s", print: significant},
	progressVersions: {heading: "Row versions/s", print: significant},
	transactionRate:  {heading: "Commits/s", print: rounded},
	highestLatency:   {heading: "Highest latency, s", print: significant},
	spilled:          {heading: "Spilled, MB", print: thousands},

	pruneSpeed:      {heading: "Pruned rows/s", print: rounded},
	commitTail:      {heading: "Writers' p99, ms", print: significant},
	commitTailAlone: {heading: "Without the pruner, ms", print: significant},

	combinedCPU: {heading: "Total CPU, µs/row", print: significant},
	relayCPU:    {heading: "Relay CPU, µs/row", print: significant},
	capacity:    {heading: "Estimated capacity, rows/s", print: rounded},
}

// result is what one run of a contender has shown.
type result map[metric]float64

// String is the progress line of a run.
func (r result) String() string {
	for _, m := range []metric{combinedCPU, resumed, verifySpeed, pruneSpeed, serverLoad, programLoad, highestLatency, median, speed, buffers} {
		if value, ok := r[m]; ok {
			return formats[m].print(value) + " (" + formats[m].heading + ")"
		}
	}
	return "done"
}

// board holds the results of one comparison.
type board struct {
	Section section
	Title   string
	Rows    int `json:",omitempty"`
	Facts   facts
	Names   []string            // of the contenders; the others are shown relative to the first
	Runs    map[string][]result // by contender and round; nil for a run that failed or was skipped

	goals []goal
}

// usable reports whether the first contender has a result.
func (b *board) usable() bool { return b.completed(b.Names[0]) > 0 }

// completed returns a contender's number of results.
func (b *board) completed(name string) (n int) {
	for _, r := range b.Runs[name] {
		if r != nil {
			n++
		}
	}
	return n
}

// values are those of a contender by round, NaN where it has none.
func (b *board) values(name string, m metric) []float64 {
	all := slices.Repeat([]float64{math.NaN()}, len(b.Runs[b.Names[0]]))
	for round, r := range b.Runs[name] {
		if value, ok := r[m]; ok {
			all[round] = value
		}
	}
	return all
}

// figure is the one value that stands for a contender's runs.
func (b *board) figure(name string, m metric) float64 {
	s := sum(b.values(name, m))
	if formats[m].peak {
		return s.max
	}
	return s.median
}

// ratios divides values round by round. What slowed the machine in one round slowed both, so the ratios vary less than
// the measurements do.
func ratios(values, by []float64) []float64 {
	all := slices.Clone(values)
	for i := range all {
		all[i] /= by[i]
	}
	return all
}

// spread sums up repeated measurements. The median is what counts; the others show how far to trust it.
type spread struct{ median, min, max float64 }

func only(value float64) spread { return spread{value, value, value} }

// sum sums up values of which some may be NaN. Without any other all is NaN.
func sum(values []float64) spread {
	known := slices.DeleteFunc(slices.Clone(values), math.IsNaN)
	if len(known) == 0 {
		return only(math.NaN())
	}
	slices.Sort(known)
	n := len(known)
	return spread{(known[(n-1)/2] + known[n/2]) / 2, known[0], known[n-1]}
}
