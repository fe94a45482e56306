package verify

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"time"

	"github.com/IBM/sarama"

	"github.com/outbox-relay/outbox-relay/internal/kafka/kafkaread"
	"github.com/outbox-relay/outbox-relay/router"
	"github.com/outbox-relay/outbox-relay/router/kafka"
)

// topic is a topic that rows route to. Unroutable rows share one with an empty name.
type topic struct {
	TopicReport
	partitions   []*partition // empty if it does not exist
	anyPartition uint32       // the target of records whose partition is unknown

	compactable        bool // cleanup.policy includes compact, or cannot be read
	tombstoneRetention time.Duration

	table   *Table            // of its first row
	order   Order             // how far the ranks of its rows can be trusted
	inChunk bool              // the current chunk has rows for it
	named   [verdictCount]int // its examples in the report
	context contextHeaders    // that the relay would send
	observed
}

// observed is what the records of a topic show; see evidence.go.
type observed struct {
	records int // in its latest read
	hits    int // records that belong to a row, over all chunks
	samples int // its entries in audit.differences

	recordsByContext [contextKinds]int // of the hits

	truncated     bool  // a partition's log start offset is above 0
	compacted     bool  // it is compactable, and offsets are unaccounted for
	shifted       bool  // retention may have overtaken the read
	blocked       bool  // an open transaction cut the read short
	keysInverted  bool  // events of one key arrived against their rank
	keysUnjudged  bool  // the ranks do not show whether some key ends on its newest event
	maxOvertake   int64 // the largest rank distance by which an event arrived early
	clockLead     int64 // the most seconds by which a row's time is after its record's timestamp
	clockMeasured bool  // at least one row has contributed to clockLead
}

// partition is one partition of a topic.
type partition struct {
	kafkaread.Partition
	target uint32
	window kafkaread.Range // the offsets to read
	readState
}

// readState is the read position in one partition.
type readState struct {
	start int64 // log start offset at the latest read
	next  int64
	edge  retentionEdge
}

// target is where an event's record belongs. A nil partition means any.
type target struct {
	topic     *topic
	partition *partition
	span      span
}

func (a *audit) topicOfEvent(e *event) *topic { return a.targets[e.target].topic }

func (a *audit) anyTopic(is func(*topic) bool) bool {
	for _, t := range a.topics {
		if is(t) {
			return true
		}
	}
	return false
}

func topicName(row *Row) string {
	if row.Record == nil {
		return ""
	}
	return row.Record.Topic
}

func (a *audit) topicOf(ctx context.Context, row *Row) (*topic, error) {
	if t := a.topics[topicName(row)]; t != nil {
		return t, nil
	}
	t := &topic{table: row.Table, order: row.Table.Order}
	t.Topic = strings.Clone(topicName(row))
	if row.Record != nil {
		t.context = contextHeadersOf(row.Record)
	}
	t.anyPartition = a.addTarget(target{topic: t})
	a.topics[t.Topic] = t
	return t, a.describe(ctx, t)
}

func (a *audit) addTarget(to target) uint32 {
	a.targets = append(a.targets, to)
	return uint32(len(a.targets) - 1)
}

// describe adds the partitions that are not known yet. The relay may create the topic during the audit.
func (a *audit) describe(ctx context.Context, t *topic) error {
	if t.Topic == "" {
		return nil
	}
	ids, err := a.cfg.Kafka.Partitions(ctx, t.Topic)
	if errors.Is(err, kafkaread.ErrUnknownTopic) {
		return nil
	}
	if err != nil || len(ids) <= len(t.partitions) {
		return err
	}
	for _, id := range ids[len(t.partitions):] {
		p := &partition{Partition: id, window: wholePartition}
		p.target = a.addTarget(target{topic: t, partition: p})
		t.partitions = append(t.partitions, p)
	}
	const policy, tombstones = "cleanup.policy", "delete.retention.ms"
	config, err := a.cfg.Kafka.TopicConfig(ctx, t.Topic, policy, tombstones)
	if err != nil && !errors.Is(err, sarama.ErrTopicAuthorizationFailed) {
		return err
	}
	t.compactable = config[policy] != "delete"
	if ms, err := strconv.ParseInt(config[tombstones], 10, 43); err == nil { // 43 bits of milliseconds fit a Duration
		t.tombstoneRetention = time.Duration(ms) * time.Millisecond
	}
	return nil
}

func (t *topic) noteRow(row *Row) {
	t.Rows++
	t.inChunk = true
	if row.Table != t.table { // ranks of different tables are not comparable
		t.order = NoOrder
	}
}

func (t *topic) targetOf(rec *router.Record) uint32 {
	switch {
	case len(t.partitions) == 0 || int(rec.Partition) >= len(t.partitions):
		return t.anyPartition
	case rec.Partition != router.ByKey:
		return t.partitions[rec.Partition].target
	case rec.Key == nil:
		return t.anyPartition
	}
	return t.partitions[kafka.PartitionOf(rec.Key, len(t.partitions))].target
}

// rewind prepares the topic to be read from its start for a new chunk.
func (t *topic) rewind() {
	if !t.inChunk {
		return
	}
	t.records, t.shifted = 0, false
	for _, p := range t.partitions {
		p.next = 0
		p.edge.rewind()
	}
}
