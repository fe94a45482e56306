package relay

import (
	"math"
	"sync"
	"sync/atomic"
	"time"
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

// gauge is a series about the present.
type gauge struct {
	name, help string
	value      func(*Status) float64 // unknown is left out: a gauge that kept its last value would look healthy just when nothing flows
}

var unknown = math.NaN()

var gauges = []gauge{
	{"ready", "1 if /readyz answers 200.", func(s *Status) float64 { return truth(s.Ready) }},
	{"unacked_events", "Events read and not acknowledged.", func(s *Status) float64 { return float64(s.Unacked.Events) }},
	{"unacked_bytes", "Memory of the unacknowledged events.", func(s *Status) float64 { return float64(s.Unacked.Bytes) }},
	{"unacked_limit_bytes", "Limit of unacked_bytes: max.queue.size.in.bytes.", func(s *Status) float64 { return float64(s.Unacked.LimitBytes) }},
	{"oldest_unacked_age_seconds", "Time since the commit of the oldest unacknowledged event.", func(s *Status) float64 { return age(s.Unacked.Oldest).Seconds() }},
	{"last_received_timestamp_seconds", "When the server last sent anything.", func(s *Status) float64 { return timestamp(s.LastReceived) }},
	{"last_ack_timestamp_seconds", "When a broker last acknowledged an event.", func(s *Status) float64 { return timestamp(s.Kafka.LastAck) }},
	{"retry_failures", "Failures in a row of what is being retried.", func(s *Status) float64 { return float64(s.Kafka.Failures) }},
	{"retrying_since_timestamp_seconds", "Since when something is retried without success.", func(s *Status) float64 { return timestamp(s.Kafka.RetryingSince) }},
	{"received_lag_bytes", "WAL written and not yet received.", ofLag(func(l *Lag) int64 { return l.ReceivedBytes })},
	{"confirmed_lag_bytes", "WAL written and not yet confirmed.", ofLag(func(l *Lag) int64 { return l.ConfirmedBytes })},
	{"slot_retained_bytes", "WAL that the server keeps for the slot.", ofLag(func(l *Lag) int64 { return l.RetainedBytes })},
	{"slot_safe_wal_bytes", "WAL that can be written before the slot is in danger; -1 without max_slot_wal_keep_size.", safeBytes},
	{"slot_catalog_xmin_age", "Age in transactions of what the slot keeps from vacuum.", ofLag(func(l *Lag) int64 { return l.XminAge })},
	{"slot_sampled_timestamp_seconds", "When the slot was last looked up.", func(s *Status) float64 { return timestamp(s.Catalog.SampledAt) }},
	{"polling_ready_events", "Events that wait in the table, more or less (-mode polling).", ofPolling(func(p *Polling) int64 { return p.Ready })},
	{"polling_open_gaps", "Missing rows whose transactions may still commit (-mode polling).", ofPolling(func(p *Polling) int64 { return p.Gaps })},
}

func truth(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

func timestamp(t time.Time) float64 {
	if t.IsZero() {
		return unknown
	}
	return float64(t.UnixMilli()) / 1e3
}

func ofLag(of func(*Lag) int64) func(*Status) float64 {
	return func(s *Status) float64 {
		if s.Lag == nil {
			return unknown
		}
		return float64(of(s.Lag))
	}
}

func ofPolling(of func(*Polling) int64) func(*Status) float64 {
	return func(s *Status) float64 {
		if s.Polling == nil || s.Polling.Error != "" || s.Catalog.Tables != "" {
			return unknown
		}
		return float64(of(s.Polling))
	}
}

func safeBytes(s *Status) float64 {
	switch {
	case s.Lag == nil:
		return unknown
	case s.Catalog.SafeBytes == nil:
		return -1
	}
	return float64(*s.Catalog.SafeBytes)
}

// present makes the series about the present from a Status, at the moment of the scrape.
type present struct {
	relay   atomic.Pointer[Relay]
	descs   []*prometheus.Desc // of gauges
	phase   *prometheus.Desc
	slot    *prometheus.Desc
	waiting *prometheus.Desc
	oldest  *prometheus.Desc
}

func newPresent() *present {
	desc := func(name, help string, labels ...string) *prometheus.Desc {
		return prometheus.NewDesc("outbox_relay_"+name, help, labels, nil)
	}
	p := &present{
		phase:   desc("phase", "1 for what the relay is doing now.", "phase"),
		slot:    desc("slot_state", "1 for the slot's state.", "state"),
		waiting: desc("waiting_events", "Events read and not acknowledged.", "topic"),
		oldest:  desc("oldest_waiting_age_seconds", "Time since the commit of the oldest unacknowledged event.", "topic"),
	}
	for _, g := range gauges {
		p.descs = append(p.descs, desc(g.name, g.help))
	}
	return p
}

// Describe implements prometheus.Collector.
func (p *present) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range append(p.descs, p.phase, p.slot, p.waiting, p.oldest) {
		ch <- d
	}
}

// Collect implements prometheus.Collector.
func (p *present) Collect(ch chan<- prometheus.Metric) {
	r := p.relay.Load()
	if r == nil {
		return
	}
	s := r.Status()
	tell := func(d *prometheus.Desc, value float64, labels ...string) {
		if !math.IsNaN(value) {
			ch <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, value, labels...)
		}
	}
	for i, g := range gauges {
		tell(p.descs[i], g.value(&s))
	}
	for _, phase := range phases {
		tell(p.phase, truth(phase == s.State), string(phase))
	}
	for _, state := range slotStates {
		if s.Catalog.Slot != "" {
			tell(p.slot, truth(state == s.Catalog.Slot), state)
		}
	}
	for name, t := range s.Topics { // those of which nothing waits are 0, so that alerts end
		tell(p.waiting, float64(t.Waiting), name)
		tell(p.oldest, age(t.Oldest).Seconds(), name)
	}
}
