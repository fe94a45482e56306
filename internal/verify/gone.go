package verify

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/IBM/sarama"

	"github.com/outbox-relay/outbox-relay/internal/kafka/kafkaread"
	"github.com/outbox-relay/outbox-relay/router"
	"github.com/outbox-relay/outbox-relay/schema"
)

// orphan is a dead letter without a row. Most were resent, and their rows pruned afterwards.
type orphan struct {
	deadLetter
	idText string
	key    uint64
}

// orphans has one dead letter for each event, by id.
type orphans map[uint64][]orphan

// countGone counts and names the events that have a dead letter, but neither a row nor a record.
func (p *Plan) countGone(ctx context.Context) error {
	r, found := p.redrive, orphans{}
	intended := map[string]bool{}
	err := r.census.readUnhandled(ctx, r.cfg.Kafka, func(partition kafkaread.Partition, offset int64, rec *router.Record) {
		switch d := r.newDeadLetter(partition, offset, rec); {
		case d.foreign || r.census.isOwned(&d):
		case rec.ID() == nil || len(found) >= maxMarks:
			p.Gone++
		case !slices.ContainsFunc(found[d.id], func(o orphan) bool { return o.asRecord == d.asRecord }):
			found[d.id] = append(found[d.id], orphan{deadLetter: d, idText: string(rec.ID()), key: r.hasher.id(rec.Key)})
			intended[intendedTopic(rec)] = true
		}
	})
	if err != nil {
		return err
	}
	// A correction may have routed an event to the topic of any other row.
	others := slices.DeleteFunc(slices.Sorted(maps.Keys(r.candidates.topics)), func(topic string) bool { return intended[topic] })
	for _, topic := range append(slices.Sorted(maps.Keys(intended)), others...) {
		if len(found) == 0 || schema.CheckTopicName(topic) != nil {
			continue
		}
		if err := r.removeDelivered(ctx, found, topic); err != nil && !unreadable(err) {
			return err
		}
	}
	for _, sameID := range found {
		p.Gone += len(sameID)
		p.GoneExamples = append(p.GoneExamples, sameID[0].idText)
	}
	slices.Sort(p.GoneExamples)
	p.GoneExamples = slices.Clone(p.GoneExamples[:min(len(p.GoneExamples), maxExamples)])
	return nil
}

// unreadable reports an error that only leaves the count too high. A dead letter's topic is often missing or forbidden.
func unreadable(err error) bool {
	return errors.Is(err, kafkaread.ErrUnknownTopic) || errors.Is(err, sarama.ErrTopicAuthorizationFailed) || errors.Is(err, kafkaread.ErrOpenTransaction)
}

// removeDelivered cannot compare the records with the rows, so it also accepts a resent record with the id and the key
// as that of a corrected row. The result decides only what is reported.
func (r *Redrive) removeDelivered(ctx context.Context, found orphans, topic string) error {
	partitions, err := r.cfg.Kafka.Partitions(ctx, topic)
	if err != nil {
		return err
	}
	var rec router.Record
	meter := newMeter(r.cfg.Progress)
	delivered := func(o orphan) bool {
		return r.standsFor(&o.deadLetter, topic, onlyForm(r.hasher.rejectedRecord(&rec))) || (rec.Header(ResentHeader) != nil && r.hasher.id(rec.Key) == o.key)
	}
	for _, p := range partitions {
		offsets, err := r.cfg.Kafka.Offsets(ctx, p)
		if err != nil {
			return err
		}
		err = r.cfg.Kafka.Read(ctx, p, offsets, func(fetched kafkaread.Record) error {
			meter.countRecord()
			convert(fetched, &rec)
			id := r.hasher.id(rec.ID())
			if rest := slices.DeleteFunc(found[id], delivered); len(rest) > 0 {
				found[id] = rest
			} else {
				delete(found, id)
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}
