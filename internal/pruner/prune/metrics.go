package prune

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/outbox-relay/outbox-relay/internal/pruner/catalog"
)

// Namespace is the prefix of all metric names.
const Namespace = "outbox_pruner"

// Metrics are a pruner's series. A table's series exist while it is selected.
type Metrics struct {
	rows       *prometheus.CounterVec
	partitions *prometheus.CounterVec
	failures   *prometheus.CounterVec
	breaks     *prometheus.CounterVec
	batches    *prometheus.HistogramVec

	unproven  *prometheus.GaugeVec
	unlisted  *prometheus.GaugeVec
	oldestRow *prometheus.GaugeVec
	bytes     *prometheus.GaugeVec
	live      *prometheus.GaugeVec
	dead      *prometheus.GaugeVec
	success   *prometheus.GaugeVec
	duration  *prometheus.GaugeVec

	oldestTransaction prometheus.Gauge
}

// NewMetrics registers the series in reg.
func NewMetrics(reg prometheus.Registerer) *Metrics {
	factory := promauto.With(reg)
	counter := func(name, help string, labels ...string) *prometheus.CounterVec {
		return factory.NewCounterVec(prometheus.CounterOpts{Namespace: Namespace, Name: name, Help: help}, labels)
	}
	gauge := func(name, help string) *prometheus.GaugeVec {
		return factory.NewGaugeVec(prometheus.GaugeOpts{Namespace: Namespace, Name: name, Help: help}, []string{"table"})
	}
	return &Metrics{
		rows:       counter("rows_deleted_total", "Rows deleted, excluding those in dropped or detached partitions.", "table"),
		partitions: counter("partitions_total", "Partitions created (action made), dropped or detached.", "table", "action"),
		failures:   counter("failures_total", "Failed passes and partition changes.", "reason"),
		breaks:     counter("proof_breaks_total", "Interruptions of the proof of delivery. Each keeps the rows of one interval.", "table", "slot"),
		batches: factory.NewHistogramVec(prometheus.HistogramOpts{
			Namespace: Namespace,
			Name:      "batch_duration_seconds",
			Help:      "Duration of transactions that deleted rows.",
			Buckets:   []float64{.002, .005, .01, .02, .05, .1, .2, .5, 1, 2, 5, 10, 30},
		}, []string{"table"}),
		unproven:  gauge("unproven_rows", "Expired rows that are kept because their delivery is not proven."),
		unlisted:  gauge("unnamed_slots", "Readers that are not listed in slot.name: slots that may stream the table, and relays for which expired rows are kept."),
		oldestRow: gauge("oldest_row_timestamp_seconds", "Creation time of the oldest row. Requires retention by an indexed column."),
		bytes:     gauge("table_bytes", "Size of the table, including partitions, indexes and TOAST."),
		live:      gauge("live_rows", "Estimated number of live rows."),
		dead:      gauge("dead_rows", "Estimated number of dead rows that await vacuum."),
		success:   gauge("last_success_timestamp_seconds", "Time of the last successful pass."),
		duration:  gauge("last_pass_duration_seconds", "Duration of the last successful pass."),
		oldestTransaction: factory.NewGauge(prometheus.GaugeOpts{
			Namespace: Namespace,
			Name:      "oldest_transaction_age_seconds",
			Help:      "Age of the server's oldest write transaction. Newer rows are kept until it ends.",
		}),
	}
}

// addTarget exports a table's counters as 0, so that their first increase is visible.
func (m *Metrics) addTarget(t target, slots []string) {
	table := t.name.String()
	m.rows.WithLabelValues(table)
	m.batches.WithLabelValues(table)
	for _, event := range []partitionEvent{created, dropped, detached} {
		m.partitions.WithLabelValues(table, string(event))
	}
	if !t.inbox {
		for _, slot := range slots {
			m.breaks.WithLabelValues(table, slot)
		}
	}
}

// removeTarget deletes the series of a table that is gone, so that it raises no alert.
func (m *Metrics) removeTarget(table string, slots []string) {
	m.rows.DeleteLabelValues(table)
	m.batches.DeleteLabelValues(table)
	for _, event := range []partitionEvent{created, dropped, detached} {
		m.partitions.DeleteLabelValues(table, string(event))
	}
	for _, slot := range slots {
		m.breaks.DeleteLabelValues(table, slot)
	}
	for _, gauge := range []*prometheus.GaugeVec{m.unproven, m.unlisted, m.oldestRow, m.bytes, m.live, m.dead, m.success, m.duration} {
		gauge.DeleteLabelValues(table)
	}
}

func (m *Metrics) observeBatch(table string, rows int64, took time.Duration) {
	m.rows.WithLabelValues(table).Add(float64(rows))
	m.batches.WithLabelValues(table).Observe(took.Seconds())
}

func (m *Metrics) observeTable(table string, stats catalog.Statistics, oldest time.Time) {
	m.bytes.WithLabelValues(table).Set(float64(stats.Bytes))
	m.live.WithLabelValues(table).Set(float64(stats.Live))
	m.dead.WithLabelValues(table).Set(float64(stats.Dead))
	if oldest.IsZero() {
		m.oldestRow.DeleteLabelValues(table)
		return
	}
	m.oldestRow.WithLabelValues(table).Set(float64(oldest.UnixMilli()) / 1e3)
}
