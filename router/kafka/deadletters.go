package kafka

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/outbox-relay/outbox-relay/router"
	"github.com/outbox-relay/outbox-relay/schema"
)

// DeadLetters says where records go that can never be accepted. Without a Topic
// such a record ends Run with a RecordError.
//
// A dead letter is the whole record: its key, value, headers and timestamp, with
// Connect's error headers behind its own. It is never cut short: one that the
// dead-letter topic does not take ends Run after all. Only the timestamp of a
// record that was refused for its timestamp is the time of the refusal.
type DeadLetters struct {
	// Topic is made with one partition, as Connect does, if it does not exist
	// (errors.deadletterqueue.topic.name).
	Topic string
	// ReplicationFactor of a topic that is made, as in TopicCreation
	// (errors.deadletterqueue.topic.replication.factor).
	ReplicationFactor int
	// Context adds the headers __connect.errors.*
	// (errors.deadletterqueue.context.headers.enable).
	Context bool
	// Connector is the value of the header __connect.errors.connector.name.
	Connector string
	// LogEach logs every dead letter, not only the first of each reason and a count every 30 s
	// (errors.log.enable).
	LogEach bool
	// LogRecord adds key and headers to those lines, never the value
	// (errors.log.include.messages).
	LogRecord bool
}

// Where an event was refused, by Connect's names (org.apache.kafka.connect.runtime.errors.Stage).
const (
	StageRoute = "TRANSFORMATION" // a row that never became a record
	StageSend  = "KAFKA_PRODUCE"  // a record that Kafka does not take
	StageKey   = "KEY_CONVERTER"  // a record whose key's schema the registry refuses
	StageValue = "VALUE_CONVERTER"
)

// maxDeadLetterSize is the largest dead letter, in bytes before compression. It is not
// bound by max.request.size, or what is larger could never become one.
const maxDeadLetterSize = MaxSize

// enabled answers whether refused records become dead letters.
func (d *DeadLetters) enabled() bool { return d.Topic != "" }

func (d *DeadLetters) validate() error {
	if !d.enabled() {
		return nil
	}
	if err := schema.CheckTopicName(d.Topic); err != nil {
		return fmt.Errorf("errors.deadletterqueue.topic.name: %w", err)
	}
	return nil
}

// spec is what the topic is made with. The brokers' own limit of a record is
// lifted, because records above that limit are among the first dead letters.
func (d *DeadLetters) spec() topicSpec {
	return topicSpec{partitions: 1, replicas: d.ReplicationFactor, settings: []topicSetting{{"max.message.bytes", fmt.Sprint(maxDeadLetterSize)}}}
}

// DeadLetterReason returns why an acknowledged message went to the dead-letter topic, or "" if it did not.
func (m *Message) DeadLetterReason() string {
	if m.dead == nil {
		return ""
	}
	return m.dead.Reason
}

// maxDeadLettersWaiting is how many dead letters may wait for their acknowledgement before
// nothing more is taken: their reasons take memory that the Source does not count.
const maxDeadLettersWaiting = 1024

// tolerates answers whether what a topic refuses becomes a dead letter instead of ending
// the session. What the dead-letter topic itself refuses does not.
func (s *session) tolerates(topic string) bool {
	return s.cfg.DeadLetters.enabled() && topic != s.cfg.DeadLetters.Topic && (s.txn == nil || s.txn.tolerates(topic))
}

// sendDeadLetter queues a message that is in no queue, and was refused, for the dead-letter
// topic. It stays one message of its Source, which is told when the dead letter is
// acknowledged; other partitions do not wait.
func (s *session) sendDeadLetter(e *RecordError) {
	m, d, now := e.Message, &s.cfg.DeadLetters, time.Now()
	m.dead = e
	if e.Reason == ReasonTimestamp || m.Timestamp < 0 || m.Timestamp > maxTimestamp {
		m.Timestamp, m.ClockTimestamp = now.UnixMilli(), true
	}
	size := RecordSize(&m.Record) + d.contextSize(m)
	if size > maxDeadLetterSize {
		s.refuseRecord(s.refusalOf(m, d.Topic, nil, ReasonTooLarge, fmt.Sprintf("the dead letter's %d bytes exceed the limit of %d", size, maxDeadLetterSize)))
		return
	}
	s.deadLetters++
	if e.from != nil {
		e.from.deadLetters++
	}
	s.enqueue(m, size, d.Topic, now)
}

// deadLettersAcked takes acknowledged dead letters off the account and tells about them.
func (s *session) deadLettersAcked(done []*Message, partition int32, now time.Time) {
	for _, m := range done {
		if m.dead == nil {
			continue
		}
		s.deadLetterGone(m, now)
		s.obs.DeadLetter(m.dead.Reason)
		s.deadLetterLog.add(m, partition, now)
	}
	s.moreLeft = true // taking may have stopped at maxDeadLettersWaiting
}

// deadLetterGone takes a dead letter off the account, and lets its partition go on.
func (s *session) deadLetterGone(m *Message, now time.Time) {
	s.deadLetters--
	if p := m.dead.from; p != nil {
		p.deadLetters--
		s.schedule(p, now)
	}
}

// unhold takes a message that left its queue unacknowledged off the account.
func (s *session) unhold(m *Message) {
	s.held--
	if m.dead != nil {
		s.deadLetterGone(m, time.Now())
	}
}

// contextPrefix begins the names of Connect's error headers
// (org.apache.kafka.connect.runtime.errors.DeadLetterQueueReporter).
const contextPrefix = "__connect.errors."

// What an executing class is called in Connect for a source, by stage.
var executing = map[string]string{
	StageRoute: "io.debezium.transforms.outbox.EventRouter",
	StageSend:  "org.apache.kafka.connect.runtime.WorkerSourceTask",
	StageKey:   "io.confluent.connect.avro.AvroConverter",
	StageValue: "io.confluent.connect.avro.AvroConverter",
}

// contextHeaders are the headers that Connect's reporter would add to this dead
// letter, in its order, all as UTF-8 text. A source has no consumed record, so
// topic and partition are those that the record was for, and the offset is what
// Debezium calls lsn: the position of the transaction as a number. As in Connect a
// header that the record has already is left alone.
//
// There is no stack: the trace is the line that Java's printStackTrace begins with.
func (d *DeadLetters) contextHeaders(m *Message) []router.Header {
	if !d.Context {
		return nil
	}
	r := &m.dead.Refusal
	exception, message := exceptionOf(r), r.Reason+": "+r.Detail
	out := make([]router.Header, 0, 10)
	for _, h := range [...]struct{ name, value string }{
		{"topic", r.Topic},
		{"partition", strconv.Itoa(int(r.Partition))},
		{"offset", strconv.FormatUint(m.LSN, 10)},
		{"connector.name", d.Connector},
		{"task.id", "0"},
		{"stage", r.Stage},
		{"class.name", executing[r.Stage]},
		{"exception.class.name", exception},
		{"exception.message", message},
		{"exception.stacktrace", exception + ": " + message + "\n"},
	} {
		if !hasHeader(m, contextPrefix+h.name) {
			out = append(out, router.Header{Key: contextPrefix + h.name, Value: []byte(h.value)})
		}
	}
	return out
}

func hasHeader(m *Message, key string) bool {
	return slices.ContainsFunc(m.Headers, func(h router.Header) bool { return h.Key == key })
}

// contextSize is what those headers add to a record's size, at most.
func (d *DeadLetters) contextSize(m *Message) int {
	const moreHeaders = 4 // bytes for a longer count of headers
	size := moreHeaders
	for _, h := range d.contextHeaders(m) {
		size += headerSize(&h)
	}
	return size
}

// exceptionOf is the Java exception that stands for a reason.
func exceptionOf(r *Refusal) string {
	if r.Stage != StageSend {
		return "org.apache.kafka.connect.errors.DataException"
	}
	if name, ok := exceptions[r.Reason]; ok {
		return name
	}
	return "org.apache.kafka.common.KafkaException"
}

var exceptions = map[string]string{
	ReasonTooLarge:                 "org.apache.kafka.common.errors.RecordTooLargeException",
	"MESSAGE_TOO_LARGE":            "org.apache.kafka.common.errors.RecordTooLargeException",
	"RECORD_LIST_TOO_LARGE":        "org.apache.kafka.common.errors.RecordBatchTooLargeException",
	ReasonTopicName:                "org.apache.kafka.common.errors.InvalidTopicException",
	ReasonNoTopic:                  "org.apache.kafka.common.errors.UnknownTopicOrPartitionException",
	ReasonNoPartition:              "org.apache.kafka.common.errors.InvalidPartitionsException",
	ReasonTimestamp:                "org.apache.kafka.common.errors.InvalidTimestampException",
	"INVALID_RECORD":               "org.apache.kafka.common.InvalidRecordException",
	"CORRUPT_MESSAGE":              "org.apache.kafka.common.errors.CorruptRecordException",
	"POLICY_VIOLATION":             "org.apache.kafka.common.errors.PolicyViolationException",
	"TOPIC_AUTHORIZATION_FAILED":   "org.apache.kafka.common.errors.TopicAuthorizationException",
	"CLUSTER_AUTHORIZATION_FAILED": "org.apache.kafka.common.errors.ClusterAuthorizationException",
	"INVALID_CONFIG":               "org.apache.kafka.common.errors.InvalidConfigurationException",
	"INVALID_REQUEST":              "org.apache.kafka.common.errors.InvalidRequestException",
}
