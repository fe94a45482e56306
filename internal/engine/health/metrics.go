package health

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
	dto "github.com/prometheus/client_model/go"

	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/replication"
	"github.com/outbox-relay/outbox-relay/router"
	"github.com/outbox-relay/outbox-relay/router/kafka"
)

const metricPrefix = "outbox_relay_"

// Metrics are the counters of a relay. They observe the source, the pipeline and the producer.
type Metrics struct {
	transactions prometheus.Counter
	eventBytes   prometheus.Counter
	skipped      prometheus.Counter
	rekeyed      prometheus.Counter
	snapshotRows prometheus.Counter
	backpressure prometheus.Counter
	attempts     prometheus.Counter
	slotsCreated prometheus.Counter
	takeovers    prometheus.Counter
	vanished     prometheus.Counter
	deadLetters  *prometheus.CounterVec
	unexpanded   *prometheus.CounterVec
	badHeaders   *prometheus.CounterVec
	ignored      *prometheus.CounterVec
	failures     *prometheus.CounterVec
	rebuilds     *prometheus.CounterVec
	reconnects   *prometheus.CounterVec
	recoveries   *prometheus.CounterVec
	Schemas      *prometheus.CounterVec

	latency prometheus.Histogram
	labels  *labelSet
}

var _ kafka.Observer = (*Metrics)(nil)

// withSlot adds the constant label that identifies a deployment.
func withSlot(reg prometheus.Registerer, slot string) prometheus.Registerer {
	return prometheus.WrapRegistererWith(prometheus.Labels{"slot": slot}, reg)
}

// RegisterAll registers every metric without a relay behind it, for documentation.
func RegisterAll(reg prometheus.Registerer) {
	NewMetrics(reg, "", DefaultMaxTopics)
	RegisterGauges(reg, "", func() Status { return Status{} })
	RegisterProducerStats(reg, "", func() kafka.Stats { return kafka.Stats{} })
}

// NewMetrics registers the counters. At most maxTopics topics, and as many aggregate
// types, get their own series.
func NewMetrics(reg prometheus.Registerer, slot string, maxTopics int) *Metrics {
	factory := promauto.With(withSlot(reg, slot))
	counter := func(name, help string) prometheus.Counter {
		return factory.NewCounter(prometheus.CounterOpts{Name: metricPrefix + name, Help: help})
	}
	vector := func(name, label, help string) *prometheus.CounterVec {
		return factory.NewCounterVec(prometheus.CounterOpts{Name: metricPrefix + name, Help: help}, []string{label})
	}
	m := &Metrics{
		transactions: counter("transactions_total", "Transactions read from the slot; in polling mode, rows read."),
		eventBytes:   counter("event_bytes_total", "Bytes of acknowledged events, before compression."),
		skipped:      counter("skipped_events_total", "Events skipped with skip.lsn or skip.id."),
		rekeyed:      counter("rekeyed_events_total", "Events created from an UPDATE of a row's primary key."),
		snapshotRows: counter("snapshot_rows_total", "Rows read by snapshots in replication mode."),
		backpressure: counter("backpressure_total", "Times that reading paused because the queue was full."),
		attempts:     counter("publish_attempts_total", "Batches sent, including retries."),
		slotsCreated: counter("slot_created_total", "Replication slots created by this process."),
		takeovers:    counter("lease_takeovers_total", "Expired leases acquired from another relay (polling mode)."),
		vanished:     counter("vanished_positions_total", "Rows that were deleted before they were read (polling mode)."),
		deadLetters:  vector("dead_letters_total", "reason", "Events written to the dead-letter topic."),
		unexpanded:   vector("unexpanded_payloads_total", "reason", "Payloads that table.expand.json.payload could not expand."),
		badHeaders:   vector("invalid_headers_total", "reason", "Events sent although their table.field.event.headers column was invalid: not_object, too_many or reserved_name."),
		ignored:      vector("ignored_changes_total", "operation", "Updates, deletes and truncates of the outbox table, which are not relayed."),
		failures:     vector("publish_failures_total", "reason", "Batches and requests that failed."),
		rebuilds:     vector("producer_rebuilds_total", "reason", "Times that a partition needed a new producer epoch."),
		reconnects:   vector("reconnects_total", "reason", "Sessions that failed and were retried."),
		recoveries:   vector("slot_recoveries_total", "cause", "Slot recoveries started by this process (slot.recover)."),
		Schemas:      vector("schema_registry_requests_total", "result", "Schema registry lookups by result: registered, refused, failed or lost."),
		latency: factory.NewHistogram(prometheus.HistogramOpts{
			Name:    metricPrefix + "event_delay_seconds",
			Help:    "Latency from commit to acknowledgement.",
			Buckets: []float64{.0005, .001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10, 30, 60, 300, 3600},
		}),
		labels: &labelSet{
			limit:    maxTopics,
			acked:    vector("events_total", "topic", "Acknowledged events, including dead letters and heartbeats."),
			attempts: vector("topic_attempts_total", "topic", "Batches sent, including retries."),
			failures: vector("topic_failures_total", "topic", "Batches that were not acknowledged."),
			topics:   make(map[string]*topicSeries),
			types:    make(map[string]string),
		},
	}
	for _, op := range []replication.Op{replication.Update, replication.Delete, replication.Truncate} {
		m.ignored.WithLabelValues(op.String())
	}
	return m
}

func (m *Metrics) delays() Delays {
	var metric dto.Metric
	if err := m.latency.Write(&metric); err != nil {
		return Delays{}
	}
	return Delays{Events: metric.GetHistogram().GetSampleCount(), Seconds: metric.GetHistogram().GetSampleSum()}
}

// Acked implements kafka.Observer.
func (m *Metrics) Acked(topic string, records, bytes int) {
	series := m.labels.topic(topic)
	if series.label != topic {
		m.labels.unlabeledAcked(topic)
	}
	series.events.Add(uint64(records))
	series.lastAck.Store(time.Now().UnixMicro())
	series.acked.Add(float64(records))
	m.eventBytes.Add(float64(bytes))
}

// Sent implements kafka.Observer.
func (m *Metrics) Sent(topic string) {
	m.attempts.Inc()
	m.labels.topic(topic).attempts.Inc()
}

// Failed implements kafka.Observer.
func (m *Metrics) Failed(topic string) { m.labels.topic(topic).failures.Inc() }

// Failure implements kafka.Observer.
func (m *Metrics) Failure(reason string) { m.failures.WithLabelValues(reason).Inc() }

// Rebuilt implements kafka.Observer.
func (m *Metrics) Rebuilt(reason string) { m.rebuilds.WithLabelValues(reason).Inc() }

// DeadLetter implements kafka.Observer.
func (m *Metrics) DeadLetter(reason string) { m.deadLetters.WithLabelValues(reason).Inc() }

// TransactionRead implements pipeline.Observer.
func (m *Metrics) TransactionRead() { m.transactions.Inc() }

// QueueFull implements pipeline.Observer.
func (m *Metrics) QueueFull() { m.backpressure.Inc() }

// EventSkipped implements pipeline.Observer.
func (m *Metrics) EventSkipped() { m.skipped.Inc() }

// KeyUpdated implements pipeline.Observer.
func (m *Metrics) KeyUpdated() { m.rekeyed.Inc() }

// ChangeIgnored implements pipeline.Observer.
func (m *Metrics) ChangeIgnored(op replication.Op) { m.ignored.WithLabelValues(op.String()).Inc() }

// PayloadUnexpanded implements pipeline.Observer.
func (m *Metrics) PayloadUnexpanded(reason string) { m.unexpanded.WithLabelValues(reason).Inc() }

// HeadersInvalid implements pipeline.Observer.
func (m *Metrics) HeadersInvalid(problem router.HeadersProblem) {
	m.badHeaders.WithLabelValues(problem.String()).Inc()
}

// AggregateType implements pipeline.Observer.
func (m *Metrics) AggregateType(name, topic string) string {
	return m.labels.aggregateType(name, topic)
}

// SlotCreated implements source.Observer.
func (m *Metrics) SlotCreated() { m.slotsCreated.Inc() }

// LeaseTakenOver implements source.Observer.
func (m *Metrics) LeaseTakenOver() { m.takeovers.Inc() }

// PositionsVanished implements source.Observer.
func (m *Metrics) PositionsVanished(count int64) { m.vanished.Add(float64(count)) }

// RecoveryStarted implements source.Observer.
func (m *Metrics) RecoveryStarted(cause progress.RecoveryCause) {
	m.recoveries.WithLabelValues(string(cause)).Inc()
}

// SnapshotRowRead implements source.Observer.
func (m *Metrics) SnapshotRowRead() { m.snapshotRows.Inc() }
