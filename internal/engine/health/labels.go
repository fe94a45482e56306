package health

import (
	"cmp"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/outbox-relay/outbox-relay/internal/engine/queue"
	"github.com/outbox-relay/outbox-relay/schema"
)

// DefaultMaxTopics is the default of metrics.max-topics.
const DefaultMaxTopics = 100

// otherLabel stands for all values beyond the limit, and for invalid ones.
const otherLabel = "other"

// topicSeries are the counters of one topic.
type topicSeries struct {
	label    string
	events   atomic.Uint64
	lastAck  atomic.Int64 // in Unix microseconds; 0 before the first
	acked    prometheus.Counter
	attempts prometheus.Counter
	failures prometheus.Counter
}

func (s *topicSeries) lastAckTime() time.Time {
	if micros := s.lastAck.Load(); micros != 0 {
		return time.UnixMicro(micros)
	}
	return time.Time{}
}

// labelSet bounds the cardinality of the labels whose values come from row data.
type labelSet struct {
	limit    int // of topics, and of aggregate types
	acked    *prometheus.CounterVec
	attempts *prometheus.CounterVec
	failures *prometheus.CounterVec

	mu     sync.Mutex
	topics map[string]*topicSeries
	types  map[string]string // the topic label of each aggregate type
	// unacknowledgedSince has the topics beyond the limit whose events wait, and when that was first seen.
	unacknowledgedSince map[string]time.Time
}

func validLabel(value string) bool {
	return value != "" && len(value) <= schema.MaxTopicName && utf8.ValidString(value) && !strings.ContainsFunc(value, unicode.IsControl)
}

func (l *labelSet) topic(name string) *topicSeries {
	l.mu.Lock()
	defer l.mu.Unlock()
	if series, ok := l.topics[name]; ok {
		return series
	}
	if len(l.topics) >= l.limit || schema.CheckTopicName(name) != nil {
		name = otherLabel
	}
	if l.topics[name] == nil {
		l.topics[name] = &topicSeries{
			label:    name,
			acked:    l.acked.WithLabelValues(name),
			attempts: l.attempts.WithLabelValues(name),
			failures: l.failures.WithLabelValues(name),
		}
	}
	return l.topics[name]
}

func (l *labelSet) aggregateType(name, topic string) string {
	if !validLabel(name) {
		return otherLabel
	}
	topic = l.topic(topic).label
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.types) >= l.limit {
		return otherLabel
	}
	l.types[name] = topic
	return name
}

// summarize maps the queue's groups to label values. Known topics and aggregate types
// are included even if nothing waits, so that alerts resolve.
func (l *labelSet) summarize(groups map[queue.Group]queue.Waiting) (map[string]Topic, map[queue.Group]queue.Waiting) {
	byLabels := make(map[queue.Group]queue.Waiting)
	byTopic := make(map[string]queue.Waiting)
	add := func(topic, aggregateType string, waiting queue.Waiting) {
		labels := queue.Group{Topic: topic, AggregateType: aggregateType}
		byLabels[labels], byTopic[topic] = byLabels[labels].Plus(waiting), byTopic[topic].Plus(waiting)
	}
	unlabeled := make(map[string]queue.Waiting)
	for group, waiting := range groups {
		label := l.topic(group.Topic).label
		add(label, cmp.Or(group.AggregateType, otherLabel), waiting)
		if label != group.Topic && schema.CheckTopicName(group.Topic) == nil {
			unlabeled[group.Topic] = unlabeled[group.Topic].Plus(waiting)
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for aggregateType, topic := range l.types {
		add(topic, aggregateType, queue.Waiting{})
	}
	topics := make(map[string]Topic)
	for topic, series := range l.topics {
		waiting, exported := byTopic[topic]
		if !exported {
			add(topic, otherLabel, waiting)
		}
		if topic == otherLabel && series.events.Load() == 0 && waiting.Records == 0 {
			continue // only dead letters with an invalid topic have passed through it
		}
		topics[topic] = Topic{Events: series.events.Load(), Waiting: waiting.Records, Oldest: waiting.Oldest, LastAck: series.lastAckTime()}
	}
	l.separateStalled(topics, unlabeled, time.Now())
	return topics, byLabels
}
