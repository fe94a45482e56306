package main

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outbox-relay/outbox-relay/test/harness/judge"
	"github.com/outbox-relay/outbox-relay/test/harness/load"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// format is how a deployment encodes the values of its records.
type format string

const (
	plainFormat    format = "plain"
	envelopeFormat format = "envelope"
	avroFormat     format = "Avro"
)

var formats = []format{plainFormat, plainFormat, envelopeFormat, avroFormat}

// recordOptions are the relays' options for the deployment's format and dead letters.
func (r *round) recordOptions() (options []string) {
	d := r.plan.deployment
	var placements []string
	switch d.format {
	case envelopeFormat:
		options, placements = []string{"-value.converter", "json"}, []string{"type:envelope"}
	case avroFormat:
		options = []string{"-value.converter", "avro", "-value.converter.schema.registry.url", r.stand.registry.URL()}
	}
	if r.sendsAddedColumn.Load() {
		placements = append(placements, addedColumn+":header")
	}
	if placements != nil {
		options = append(options, "-table.fields.additional.placement", strings.Join(placements, ","))
	}
	if d.deadLetters || r.plan.redrives() {
		options = append(options, "-errors.tolerance", "all", "-errors.deadletterqueue.topic.name", r.deadLetterTopic())
	}
	return options
}

// payload unwraps a value without the relay's code.
func (f format) payload(value []byte) ([]byte, error) {
	switch f {
	case envelopeFormat:
		var wrapped struct{ Payload struct{ Payload string } }
		err := json.Unmarshal(value, &wrapped)
		return []byte(wrapped.Payload.Payload), err
	case avroFormat:
		const prefix = 6 // the magic byte, the schema id and the branch of a nullable string
		length, n := binary.Varint(value[min(prefix, len(value)):])
		if n <= 0 || int(length) != len(value)-prefix-n {
			return nil, errors.New("not an Avro string")
		}
		return value[prefix+n:], nil
	}
	return value, nil
}

// eventID is unique among the events of a deployment, whose tables may use the same numbers.
func eventID(topic, id string) string { return topic + "/" + id }

// adjust makes a record comparable with the rows of the ledger.
func (r *round) adjust(kept *judge.Record, record *kgo.Record) {
	d := r.plan.deployment
	if d == nil {
		return
	}
	kept.Topic = strings.TrimPrefix(kept.Topic, secondPrefix)
	kept.ID = eventID(kept.Topic, kept.ID)
	r.checkAddedHeader(kept.ID, record)
	if kept.Topic == r.deadLetterTopic() {
		kept.Hash = 0
		return
	}
	payload, err := d.format.payload(record.Value)
	if err != nil {
		r.fail("decode the value of %s: %v", kept.ID, err)
	}
	kept.Hash = judge.Hash(payload)
}

const commonDeadLetters = "dead-letters"

func (r *round) deadLetterTopic() string {
	if r.plan.late {
		return commonDeadLetters + "." + r.name
	}
	return commonDeadLetters
}

// undeliverableType makes a topic name that is too long.
var undeliverableType = strings.Repeat("x", 250)

// destination returns where the events for a topic must arrive.
func (r *round) destination(topic string) string {
	if topic == load.Topic(undeliverableType) {
		return r.deadLetterTopic()
	}
	return topic
}

// writeUndeliverable commits a few events per second that must become dead letters, each with its own key.
func (r *round) writeUndeliverable(ctx context.Context) {
	for ctx.Err() == nil {
		err := r.exec(context.WithoutCancel(ctx), `INSERT INTO outbox (aggregatetype, aggregateid, type, payload)
			VALUES ($1, gen_random_uuid(), 'Changed', '{"version": 1}')`, undeliverableType)
		if err != nil {
			r.note("no undeliverable event was written: %v", err)
		}
		pause(ctx, 300*time.Millisecond)
	}
}

// readEmptied empties topics, and reads what they get from now on.
func (r *round) readEmptied(ctx context.Context, adjust func(*judge.Record, *kgo.Record), topics ...string) (*judge.Consumer, error) {
	ends, err := r.emptyTopics(ctx, topics...)
	if err != nil {
		return nil, err
	}
	return judge.NewConsumer(judge.ConsumerConfig{Brokers: r.stand.kafka.Addrs(), From: ends, Adjust: adjust})
}

// emptyTopics deletes all records, and returns the offsets of the next ones.
func (r *round) emptyTopics(ctx context.Context, topics ...string) (judge.Offsets, error) {
	ctx, cancel := context.WithTimeout(ctx, setupTimeout)
	defer cancel()
	client, err := kgo.NewClient(kgo.SeedBrokers(r.stand.kafka.Addrs()...))
	if err != nil {
		return nil, fmt.Errorf("create a Kafka client: %w", err)
	}
	defer client.Close()
	ends, err := judge.Ends(ctx, client, topics...)
	if err != nil {
		return nil, err
	}
	return ends, deleteRecords(ctx, client, ends)
}

// deleteRecords empties the topics that all rounds share, so that -verify reads only one round's records.
func deleteRecords(ctx context.Context, client *kgo.Client, ends judge.Offsets) error {
	var before kadm.Offsets
	for topic, partitions := range ends {
		for partition, end := range partitions {
			before.AddOffset(topic, partition, end, -1)
		}
	}
	err := wait.Poll(ctx, 100*time.Millisecond, func(ctx context.Context) error {
		deleted, err := kadm.NewClient(client).DeleteRecords(ctx, before)
		return errors.Join(err, deleted.Error())
	})
	if err != nil {
		return fmt.Errorf("delete the records of earlier rounds: %w", err)
	}
	return nil
}
