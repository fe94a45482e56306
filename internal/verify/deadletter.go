package verify

import (
	"context"
	"encoding/json"
	"errors"

	"github.com/outbox-relay/outbox-relay/internal/kafka/kafkaread"
	"github.com/outbox-relay/outbox-relay/router"
	"github.com/outbox-relay/outbox-relay/router/kafka"
	"github.com/outbox-relay/outbox-relay/schema"
)

// deadLetterPartitions returns none if the relay has not created the topic yet.
func (c *Config) deadLetterPartitions(ctx context.Context) ([]kafkaread.Partition, error) {
	if c.DeadLetterTopic == "" {
		return nil, nil
	}
	partitions, err := c.Kafka.Partitions(ctx, c.DeadLetterTopic)
	if errors.Is(err, kafkaread.ErrUnknownTopic) {
		return nil, nil
	}
	return partitions, err
}

func (a *audit) readDeadLetters(ctx context.Context) error {
	partitions, err := a.cfg.deadLetterPartitions(ctx)
	if err != nil {
		return err
	}
	var rec router.Record
	for _, p := range partitions {
		offsets, err := a.cfg.Kafka.Offsets(ctx, p)
		if err != nil {
			return err
		}
		err = a.cfg.Kafka.Read(ctx, p, offsets, func(fetched kafkaread.Record) error {
			convert(fetched, &rec)
			a.addDeadLetter(locationOf(p, fetched, &rec), &rec)
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (a *audit) addDeadLetter(at Location, rec *router.Record) {
	a.count(&a.progress.Records)
	if rec.ID() == nil {
		return
	}
	owners := a.matchDeadLetter(rec)
	if len(owners) == 0 {
		// The options or the row may have been fixed since. That proves too little for an audit,
		// but it is worth showing, and at worst costs a redrive a duplicate.
		owners = a.undeliveredWithID(rec)
		if a.census != nil && !a.census.wroteDeadLetter(rec) {
			return
		}
	}
	for _, i := range owners {
		e := &a.chunk.events[i]
		if a.census != nil {
			e.deadLettered = true
			a.census.setOwned(at.Partition, at.Offset)
		}
		if a.located != nil && !e.found {
			a.located.addDeadLetter(len(a.verdicts)+i, at, rec)
		}
	}
}

// matchDeadLetter matches by id and content, because ids are unique only within a table. If the dead
// letter names a valid topic, that must match too. It returns the indexes of the events that it may stand for.
func (a *audit) matchDeadLetter(rec *router.Record) (owners []int) {
	stage, intended := rec.Header("__connect.errors.stage"), rec.Header("__connect.errors.topic")
	routed := stage != nil && intended != nil && string(stage.Value) != kafka.StageRoute
	for i := range a.chunk.withID(a.hasher.id(rec.ID())) {
		e := &a.chunk.events[i]
		topic := a.targets[e.target].topic.Topic
		if routed && topic != "" && topic != string(intended.Value) {
			continue
		}
		if e.deadLetter != a.hasher.rejectedRecord(rec) && e.deadLetter != a.hasher.rejectedRow(rec, a.cfg.EventColumns) {
			continue
		}
		if !e.found && !e.deadLettered {
			e.deadLettered = true
			return []int{i} // it stands for one row
		}
		owners = append(owners, i)
	}
	return owners
}

// undeliveredWithID returns the indexes of the events with a dead letter's id that the relay has not delivered itself.
func (a *audit) undeliveredWithID(rec *router.Record) (events []int) {
	for i := range a.chunk.withID(a.hasher.id(rec.ID())) {
		if a.chunk.events[i].arrival == 0 {
			events = append(events, i)
		}
	}
	return events
}

// deadLetterOf returns the hash of the dead letter that a row would have.
func (a *audit) deadLetterOf(row *Row) uint32 {
	switch {
	case row.Record != nil:
		return a.hasher.rejectedRecord(row.Record)
	case row.InvalidTopic != nil:
		return a.hasher.rejectedRecord(row.InvalidTopic)
	}
	return a.hasher.rejectedRow(row.DeadLetter, a.cfg.EventColumns)
}

// rejectedRecord hashes the dead letter of a routed record. It omits Avro's schema ids, which a
// record lacks if the registry rejected it.
func (h hasher) rejectedRecord(rec *router.Record) uint32 {
	unframed := func(data []byte) []byte {
		if len(data) >= schema.FrameSize && data[0] == 0 {
			return data[schema.FrameSize:]
		}
		return data
	}
	value := h.chain(0, unframed(rec.Value))
	if h.envelope != NoEnvelope {
		value = h.value(rec.Value)
	}
	return uint32(h.chain(value, unframed(rec.Key)))
}

// rejectedRow hashes the dead letter of an unroutable row, whose value is the row as JSON. Only the
// given columns count, because others may have been added or updated since.
func (h hasher) rejectedRow(rec *router.Record, columns []string) uint32 {
	var row map[string]json.RawMessage
	if json.Unmarshal(rec.Value, &row) != nil {
		return h.rejectedRecord(rec)
	}
	sum := h.chain(0, rec.Key)
	for _, column := range columns {
		sum = h.chain(sum, row[column])
	}
	return uint32(sum)
}
