package relay

import (
	"sync"
	"unicode/utf8"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"github.com/outbox-relay/outbox-relay/schema"
)

// DefaultMaxTopics bounds the label topic, which comes from columns, so is data: beyond
// this many, the rest is counted together as other.
const DefaultMaxTopics = 100

const otherTopics = "other"

// topicSeries are the counters of one topic.
type topicSeries struct {
	label               string
	acked, sent, failed prometheus.Counter
}

// Metrics are a relay's series. They carry the slot as a constant label, because
// one process relays one slot.
type Metrics struct {
	transactions prometheus.Counter
	events       *prometheus.CounterVec
	eventBytes   prometheus.Counter
	ignored      *prometheus.CounterVec
	rekeyed      prometheus.Counter
	snapshotRows prometheus.Counter
	blocked      prometheus.Counter
	attempts     prometheus.Counter
	failures     *prometheus.CounterVec
	rebuilds     *prometheus.CounterVec
	reconnects   *prometheus.CounterVec
	slotCreated  prometheus.Counter
	deadLetters  *prometheus.CounterVec
	takeovers    prometheus.Counter
	vanished     prometheus.Counter
	skipped      prometheus.Counter
	unexpanded   *prometheus.CounterVec
	sent         *prometheus.CounterVec
	refused      *prometheus.CounterVec

	// Schemas counts the answers of the schema registry.
	Schemas *prometheus.CounterVec

	delays  prometheus.Histogram
	present *present

	mu     sync.Mutex
	limit  int // of topics
	topics map[string]*topicSeries
}

// NewMetrics registers the series in reg.
func NewMetrics(reg prometheus.Registerer, slot string) *Metrics {
	reg = prometheus.WrapRegistererWith(prometheus.Labels{"slot": slot}, reg)
	counter := func(name, help string) prometheus.Counter {
		c := prometheus.NewCounter(prometheus.CounterOpts{Name: "outbox_relay_" + name, Help: help})
		reg.MustRegister(c)
		return c
	}
	vector := func(name, label, help string) *prometheus.CounterVec {
		v := prometheus.NewCounterVec(prometheus.CounterOpts{Name: "outbox_relay_" + name, Help: help}, []string{label})
		reg.MustRegister(v)
		return v
	}
	m := &Metrics{
		transactions: counter("transactions_total", "Transactions read from the slot."),
		events:       vector("events_total", "topic", "Acknowledged events, dead letters included."),
		sent:         vector("topic_attempts_total", "topic", "Batches sent, repeats included."),
		refused:      vector("topic_failures_total", "topic", "Batches that were not acknowledged."),
		deadLetters:  vector("dead_letters_total", "reason", "Events in the dead-letter topic."),
		skipped:      counter("skipped_events_total", "Events given up by hand (skip.lsn, skip.id)."),
		unexpanded:   vector("unexpanded_payloads_total", "reason", "Payloads that table.expand.json.payload could not expand."),
		eventBytes:   counter("event_bytes_total", "Bytes of acknowledged events."),
		ignored:      vector("ignored_changes_total", "operation", "Updates, deletes and truncates of the outbox table, which are not relayed."),
		rekeyed:      counter("rekeyed_events_total", "Events made of an UPDATE that changed a row's key, as by Debezium."),
		snapshotRows: counter("snapshot_rows_total", "Rows read by snapshots."),
		blocked:      counter("backpressure_total", "Times that reading waited for Kafka (max.queue.size, max.queue.size.in.bytes)."),
		attempts:     counter("publish_attempts_total", "Batches sent, repeats included."),
		failures:     vector("publish_failures_total", "reason", "Batches that were not acknowledged."),
		rebuilds:     vector("producer_rebuilds_total", "reason", "Partitions that needed a new producer epoch."),
		Schemas:      vector("schema_registry_requests_total", "result", "Schemas that the registry was asked for: registered, refused, failed."),
		reconnects:   vector("reconnects_total", "reason", "Replication sessions lost."),
		slotCreated:  counter("slot_created_total", "Slots made by this process."),
		takeovers:    counter("lease_takeovers_total", "Leases taken over from a relay that was gone (-mode polling)."),
		vanished:     counter("vanished_positions_total", "Inserted rows that were gone when they should be read (-mode polling)."),
		delays: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name: "outbox_relay_event_delay_seconds", Help: "Time from commit to acknowledgement.",
			Buckets: []float64{.0005, .001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10, 30, 60, 300, 3600},
		}),
		present: newPresent(),
		limit:   DefaultMaxTopics,
		topics:  make(map[string]*topicSeries),
	}
	reg.MustRegister(m.delays, m.present)
	for _, op := range []string{"update", "delete", "truncate"} {
		m.ignored.WithLabelValues(op)
	}
	return m
}

// Limit bounds how many topics have series of their own (metrics.max-topics). It is
// called before anything is counted.
func (m *Metrics) Limit(topics int) { m.limit = topics }

// Acked implements kafka.Observer.
func (m *Metrics) Acked(topic string, n, bytes int) {
	m.topic(topic).acked.Add(float64(n))
	m.eventBytes.Add(float64(bytes))
}

func (m *Metrics) topic(name string) *topicSeries {
	m.mu.Lock()
	defer m.mu.Unlock()
	if t, ok := m.topics[name]; ok {
		return t
	}
	if len(m.topics) >= m.limit || !presentable(name) {
		name = otherTopics
	}
	if m.topics[name] == nil {
		m.topics[name] = &topicSeries{name, m.events.WithLabelValues(name), m.sent.WithLabelValues(name), m.refused.WithLabelValues(name)}
	}
	return m.topics[name]
}

// presentable answers whether a name can be a label: it may be a row's that is no topic's.
func presentable(name string) bool {
	return name != "" && len(name) <= schema.MaxTopicName && utf8.ValidString(name)
}

// byLabel is what has gone to each topic that has series, and what waits for it.
func (m *Metrics) byLabel(waiting map[string]Topic) map[string]Topic {
	out := make(map[string]Topic)
	for name, w := range waiting {
		label := m.topic(name).label
		t := out[label]
		t.Waiting, t.Oldest = t.Waiting+w.Waiting, older(t.Oldest, w.Oldest)
		out[label] = t
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for label, series := range m.topics {
		var d dto.Metric
		if err := series.acked.Write(&d); err == nil { // a counter's never fails
			t := out[label]
			t.Events = uint64(d.GetCounter().GetValue())
			out[label] = t
		}
	}
	return out
}

// Failure implements kafka.Observer.
func (m *Metrics) Failure(reason string) { m.failures.WithLabelValues(reason).Inc() }

// Rebuilt implements kafka.Observer.
func (m *Metrics) Rebuilt(reason string) { m.rebuilds.WithLabelValues(reason).Inc() }

// Sent implements kafka.Observer.
func (m *Metrics) Sent(topic string) {
	m.attempts.Inc()
	m.topic(topic).sent.Inc()
}

// Failed implements kafka.Observer.
func (m *Metrics) Failed(topic string) { m.topic(topic).failed.Inc() }

// DeadLetter implements kafka.Observer.
func (m *Metrics) DeadLetter(reason string) { m.deadLetters.WithLabelValues(reason).Inc() }

// delayed sums up what the histogram has.
func (m *Metrics) delayed() Delays {
	var d dto.Metric
	_ = m.delays.Write(&d) // never fails
	return Delays{d.GetHistogram().GetSampleCount(), d.GetHistogram().GetSampleSum()}
}
