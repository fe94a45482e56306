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

// deadLetter is what an audit keeps of a dead letter until it is matched. It has no pointers.
type deadLetter struct {
	recordPlace // partition is the partition's number
	id          uint64
	intended    uint64 // hash of the topic that it was routed to; 0 if it names none
	asRecord    uint32 // its hash, if it is a rejected record
	asRow       uint32 // and if it is an unroutable row
	foreign     bool   // its headers name another relay, which shares the topic
	versioned   bool   // see avroSchemas.dependsOnVersion
}

func (m *matcher) newDeadLetter(p kafkaread.Partition, offset int64, rec *router.Record) deadLetter {
	d := deadLetter{
		recordPlace: recordPlace{offset: offset, timestamp: rec.Timestamp, partition: uint32(p.ID), resent: rec.Header(ResentHeader) != nil},
		id:          m.hasher.id(rec.ID()),
		asRecord:    m.hasher.rejectedRecord(rec),
		asRow:       m.hasher.rejectedRow(rec, m.cfg.EventColumns),
		foreign:     !writtenBy(m.cfg.Connector, rec),
	}
	if topic := intendedTopic(rec); topic != "" {
		d.intended = m.hasher.topic(topic)
	}
	return d
}

// intendedTopic returns "" unless a dead letter's headers name the topic of its record.
func intendedTopic(rec *router.Record) string {
	stage, intended := rec.Header("__connect.errors.stage"), rec.Header("__connect.errors.topic")
	if stage == nil || intended == nil || string(stage.Value) == kafka.StageRoute {
		return ""
	}
	return string(intended.Value)
}

// writtenBy reports false if a dead letter's headers name another relay.
func writtenBy(connector string, rec *router.Record) bool {
	name := rec.Header("__connect.errors.connector.name")
	return name == nil || string(name.Value) == connector
}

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
			a.meter.countRecord()
			if convert(fetched, &rec); rec.ID() != nil {
				d := a.newDeadLetter(p, fetched.Offset, &rec)
				d.versioned = a.avro.dependsOnVersion(&rec)
				a.addDeadLetter(d, reasonOf(&rec))
			}
			return a.spill.failure()
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (a *audit) addDeadLetter(d deadLetter, reason string) {
	if a.spill == nil {
		a.matchDeadLetter(&d, reason)
		return
	}
	a.spill.deadLetters.add(bucketOf(d.id), d)
	a.order = unsorted
}

func (a *audit) matchDeadLetter(d *deadLetter, reason string) {
	if a.redrive != nil {
		a.assignDeadLetter(d)
		return
	}
	owners := a.ownersOf(d)
	if len(owners) == 0 {
		// The options or the row may have been fixed since. That proves too little for an audit, but it is worth showing.
		owners = a.undeliveredWithID(d.id)
	}
	for _, e := range owners {
		switch {
		case e.match.delivered():
			continue
		case e.deadLettered:
			a.followDeadLetter(e, d)
		case !d.foreign:
			a.changedDeadLetter, e.corrected = true, !a.sharedIDs
			if d.versioned && !e.found() {
				e.match = otherSchema
			}
		}
		if a.located != nil {
			a.located.addDeadLetter(int(e.row), d.location(kafkaread.Partition{Topic: a.cfg.DeadLetterTopic, ID: int32(d.partition)}), reason)
		}
	}
}

// assignDeadLetter is matchDeadLetter for a redrive. If the dead letter equals no row, its id is enough, because a wrong
// guess only costs a duplicate.
func (a *audit) assignDeadLetter(d *deadLetter) {
	census := a.redrive.census
	for e := range a.chunk.withID(d.id) {
		t := a.topicOfEvent(e)
		exact := a.standsFor(d, t.Topic, e.deadLetter)
		if exact && e.listed {
			census.noteListed(d)
		}
		guessed := !d.foreign && !census.isExact(d) && !e.deliveredByRelay()
		if (exact || guessed) && (e.listed || !census.isHandled(d)) {
			e.deadLettered = true
			census.setOwned(d)
			a.followDeadLetter(e, d)
			a.ends.noteDeadLetter(t, d, e, exact)
		}
	}
}

// standsFor compares a dead letter with the topic and the deadLetterOf a row that has its id. Ids are unique only within a
// table, so the content must match too, and the topic if the dead letter names a valid one.
func (m *matcher) standsFor(d *deadLetter, topic string, forms deadLetterForms) bool {
	if d.intended != 0 && topic != "" && m.hasher.topic(topic) != d.intended {
		return false
	}
	return forms.encoded == d.asRecord || forms.encoded == d.asRow || forms.readable == d.asRecord || forms.readableKey == d.asRecord
}

// ownersOf returns the events that a dead letter may stand for.
func (a *audit) ownersOf(d *deadLetter) (owners []*event) {
	for e := range a.chunk.withID(d.id) {
		if !a.standsFor(d, a.topicOfEvent(e).Topic, e.deadLetter) {
			continue
		}
		if !e.match.delivered() && !e.deadLettered {
			e.deadLettered = true
			return []*event{e} // it stands for one row
		}
		owners = append(owners, e)
	}
	return owners
}

// undeliveredWithID returns the events with a dead letter's id that the relay has not delivered itself.
func (a *audit) undeliveredWithID(id uint64) (events []*event) {
	for e := range a.chunk.withID(id) {
		if !e.deliveredByRelay() {
			events = append(events, e)
		}
	}
	return events
}

// deadLetterForms has the hashes of the dead letters that a row can have. They differ only with Avro.
type deadLetterForms struct {
	encoded  uint32
	readable uint32 // if the registry has rejected its schema
	// readableKey is readable with an encoded value, as builds up to 5bf8d808 wrote it for an envelope without topic.prefix.
	readableKey uint32
}

func onlyForm(hash uint32) deadLetterForms {
	return deadLetterForms{encoded: hash, readable: hash, readableKey: hash}
}

func (m *matcher) deadLetterOf(row *Row) deadLetterForms {
	rec, unconverted := row.Record, &row.unconverted
	if rec == nil {
		rec, unconverted = row.InvalidTopic, row.InvalidTopic
	}
	if rec == nil {
		return onlyForm(m.hasher.rejectedRow(row.DeadLetter, m.cfg.EventColumns))
	}
	forms := onlyForm(m.hasher.rejectedRecord(rec))
	if avro := row.Table.avro; avro != nil {
		readable := avro.readable(*unconverted)
		forms.readable = m.hasher.rejectedRecord(readable)
		readable.Value = unconverted.Value
		forms.readableKey = m.hasher.rejectedRecord(readable)
	}
	return forms
}

// rejectedRecord hashes the dead letter of a routed record. It omits Avro's schema ids, which a
// record lacks if the registry rejected it.
func (h hasher) rejectedRecord(rec *router.Record) uint32 {
	unframed := func(data []byte) []byte {
		if isFramed(data) {
			return data[schema.FrameSize:]
		}
		return data
	}
	value := h.chain(0, unframed(rec.Value))
	if h.envelope == JSONEnvelope {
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
