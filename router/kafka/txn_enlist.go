package kafka

import (
	"context"
	"slices"
	"time"

	"github.com/IBM/sarama"
)

// enlistment tracks which partitions the coordinator knows to be part of the current transaction.
type enlistment struct {
	enlisted []*partition
	wanted   []*partition // have records, and need AddPartitionsToTxn
	openedAt time.Time    // of the request that opened the transaction; zero before

	attempts int
	retryAt  time.Time
	failing  bool // the mark for trouble
}

func (e *enlistment) opened() bool { return !e.openedAt.IsZero() }

// include is called for each record that is routed to p.
func (e *enlistment) include(p *partition) {
	if !p.inTransaction {
		p.inTransaction = true
		e.wanted = append(e.wanted, p)
	}
}

func (e *enlistment) reset() {
	for _, p := range slices.Concat(e.enlisted, e.wanted) {
		p.inTransaction = false
	}
	e.enlisted, e.wanted, e.openedAt = e.enlisted[:0], e.wanted[:0], time.Time{}
}

// mayProduce reports whether all partitions with records are in the transaction. If not, it adds them.
func (t *transactor) mayProduce(ctx context.Context, now time.Time) bool {
	if t.failed() || t.coordinator.busy {
		return false
	}
	t.wanted = slices.DeleteFunc(t.wanted, func(p *partition) bool {
		p.inTransaction = p.queue.n > 0 // its records may have become dead letters
		return !p.inTransaction
	})
	if len(t.wanted) == 0 {
		return true
	}
	if !now.Before(t.retryAt) && (t.opened() || !t.awaitsMetadata()) {
		t.enlist(ctx, now)
	}
	return false
}

// awaitsMetadata keeps a transaction from being open, and blocking consumers, while a topic is missing.
func (t *transactor) awaitsMetadata() bool {
	return slices.ContainsFunc(t.session.lookups, func(pending *topic) bool { return pending.waiting.n > 0 })
}

func (t *transactor) enlist(ctx context.Context, now time.Time) {
	s, count := t.session, len(t.wanted)
	req := &sarama.AddPartitionsToTxnRequest{
		Version:         3,
		TransactionalID: t.cfg.ID,
		ProducerID:      s.who.id,
		ProducerEpoch:   s.who.epoch,
		TopicPartitions: map[string][]int32{t.receiptsTopic: {receiptsPartition}},
	}
	for _, p := range t.wanted {
		req.TopicPartitions[p.topic.name] = append(req.TopicPartitions[p.topic.name], p.id)
	}
	var codes map[string]sarama.KError
	t.request(ctx, "AddPartitionsToTxn", func(b *sarama.Broker) (code sarama.KError, err error) {
		code, codes, err = addPartitions(b, req)
		return code, err
	}, func(code sarama.KError, answeredAt time.Time) {
		if code != sarama.ErrNoError {
			t.notEnlisted(codes, answeredAt)
			return
		}
		if !t.opened() {
			t.openedAt = now
		}
		t.enlisted = append(t.enlisted, t.wanted[:count]...)
		t.wanted, t.attempts = slices.Delete(t.wanted, 0, count), 0
		s.trouble.clear(&t.failing, answeredAt)
	})
}

// addPartitions returns the errors by topic, and one of them. The request succeeds or fails as a whole.
func addPartitions(b *sarama.Broker, req *sarama.AddPartitionsToTxnRequest) (code sarama.KError, byTopic map[string]sarama.KError, err error) {
	resp, err := b.AddPartitionsToTxn(req)
	if err != nil {
		return 0, nil, err
	}
	byTopic = map[string]sarama.KError{}
	attempted := true
	for name, partitions := range req.TopicPartitions {
		if len(resp.Errors[name]) != len(partitions) {
			return 0, nil, sarama.ErrIncompleteResponse
		}
		for _, result := range resp.Errors[name] {
			switch result.Err {
			case sarama.ErrNoError:
			case sarama.ErrOperationNotAttempted:
				attempted = false
			default:
				code, byTopic[name] = result.Err, result.Err
			}
		}
	}
	if !attempted && code == sarama.ErrNoError {
		return 0, nil, sarama.ErrIncompleteResponse
	}
	return code, byTopic, nil
}

// notEnlisted handles a rejected request. It may be retried if only topics were at fault, because
// the broker checks those before it involves the coordinator.
func (t *transactor) notEnlisted(codes map[string]sarama.KError, now time.Time) {
	s := t.session
	t.attempts++
	t.retryAt = now.Add(s.cfg.backoff(t.attempts))
	for name, code := range codes {
		topic := s.topicOf(name)
		switch {
		case code == sarama.ErrUnknownTopicOrPartition: // deleted, or too new for this broker
			topic.eager = topic.eager || name == t.receiptsTopic
			s.want(topic, now)
			if t.attempts <= quietLookups {
				continue
			}
		case classify(code) != denied:
			t.rejected("AddPartitionsToTxn", code)
			return
		case name != t.receiptsTopic && s.givesUp(topic, now):
			s.refuseTopic(topic, code, code.Error())
			t.attempts, t.retryAt = 0, time.Time{}
			continue
		}
		s.obs.Failed(name)
		s.trouble.raise(&t.failing, now, where{topic: name, partition: -1}, s.advised(code, "it cannot be added to the transaction", topic))
	}
}
