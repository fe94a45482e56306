package kafka

import (
	"slices"
	"time"

	"github.com/IBM/sarama"
)

const (
	// pipelineBytes is how much must be waiting before a broker with a request in flight gets
	// another. Smaller requests would use up the five slots without filling the network path.
	pipelineBytes = 512 << 10
	// Only partitions with minPipelinedBatch bytes count toward that. A broker's cost is per batch,
	// so records that are spread over hundreds of partitions gain more from waiting for the response.
	minPipelinedBatch = 8 << 10

	// An acknowledgement shows that the broker has state for this producer, but that state expires:
	// by default one day after the newest record timestamp (producer.id.expiration.ms).
	maxAckAge       = time.Second
	maxTimestampAge = 12 * time.Hour
)

// pipeline tracks the batches of one partition that follow its oldest, partition.batch.
//
// Sequence numbers keep them in order: a broker that did not append one batch rejects the next. A
// broker without state for the producer accepts any sequence number, though, so a partition sends
// one batch at a time until an acknowledgement shows that the state exists.
//
// Batches are acknowledged strictly in order. After a failure the partition waits for its remaining
// responses and only then handles the failure, so error handling never sees a batch in flight.
type pipeline struct {
	followers []queue // retried unchanged, so that the broker recognizes duplicates
	inFlight  int     // batches without a response, all on one connection
	sentTo    *node
	ackedAt   time.Time // zero unless the broker is known to have producer state
	failure   *outcome  // of the oldest batch, while followers are still in flight
	overtaken bool      // the broker accepted a follower although the oldest batch failed
}

// outcome is the result of one attempt to send a batch.
type outcome struct {
	block    *sarama.ProduceResponseBlock // nil if err is set
	version  int16                        // of the response
	err      error
	wasStale bool // the peer had closed an idle connection, or the request was withdrawn; neither is worth a backoff
}

// mayHaveAppended reports whether the batch could be in the log.
func (o *outcome) mayHaveAppended() bool {
	if o.err != nil {
		return true
	}
	switch classify(o.block.Err) {
	case lostProducer, tooLarge, recordRefused, suspect:
		return false
	}
	return true
}

// acknowledges reports whether the outcome proves that the partition's oldest batch is in the log.
// Some brokers return DUPLICATE_SEQUENCE_NUMBER for any number below the latest one.
func (o *outcome) acknowledges(p *partition) bool {
	return o.err == nil && (o.block.Err == sarama.ErrNoError || classify(o.block.Err) == accepted && !p.overtaken)
}

// unsent returns the next batch that is already cut and not in flight, or nil.
func (p *partition) unsent() *queue {
	switch {
	case p.batch.n == 0 || p.inFlight > len(p.followers):
		return nil
	case p.inFlight == 0:
		return &p.batch
	}
	return &p.followers[p.inFlight-1]
}

// sendable reports whether the partition has a batch that may be sent without risking its order.
func (s *session) sendable(p *partition) bool {
	switch {
	case p.deadLetters > 0:
		return false
	case p.inFlight == 0:
		return p.batch.n+p.queue.n > 0
	case p.ackedAt.IsZero() || p.leader != p.sentTo || p.who != s.who:
		return false
	}
	return p.unsent() != nil || p.queue.n > 0 && p.maxCount == 0 && !p.doubtful
}

// launch marks the partition's unsent batch as in flight and returns it with its sequence number.
func (p *partition) launch(who identity, now time.Time) part {
	if p.inFlight == 0 {
		if p.who != who || now.Sub(p.ackedAt) > maxAckAge {
			p.ackedAt = time.Time{}
		}
		p.number(who)
	}
	sent := part{partition: p, messages: *p.unsent(), who: p.who, sequence: p.baseSeq}
	sent.earliestStamp = p.restamp(&sent.messages, now)
	if p.inFlight > 0 {
		sent.sequence = advance(sent.sequence, p.batch.n)
		for _, earlier := range p.followers[:p.inFlight-1] {
			sent.sequence = advance(sent.sequence, earlier.n)
		}
	}
	p.inFlight++
	p.sentTo = p.leader
	return sent
}

// retire drops the oldest batch after its acknowledgement. The first follower takes its place.
func (p *partition) retire(now time.Time) {
	p.ackedAt = now
	if now.Sub(time.UnixMilli(p.batch.tail.Timestamp)) > maxTimestampAge {
		p.ackedAt = time.Time{}
	}
	p.baseSeq = advance(p.baseSeq, p.batch.n)
	if len(p.followers) == 0 {
		p.batch = queue{}
		p.numbered, p.doubtful, p.overtaken = false, false, false
		return
	}
	p.batch = p.followers[0]
	p.followers = slices.Delete(p.followers, 0, 1)
}

// requeueFollowers returns their messages to the front of the queue. None may be in flight.
func (p *partition) requeueFollowers() {
	for i := range slices.Backward(p.followers) {
		p.queue.prepend(&p.followers[i])
	}
	p.followers, p.overtaken = p.followers[:0], false
}

// recordOutcome applies the outcome of the partition's oldest batch in flight. It returns a failure
// once nothing is in flight any more, and nil otherwise.
func (s *session) recordOutcome(p *partition, o outcome, now time.Time) *outcome {
	p.inFlight--
	switch {
	case p.failure != nil:
		p.doubtful = p.doubtful || o.mayHaveAppended()
		p.overtaken = p.overtaken || o.acknowledges(p)
	case o.acknowledges(p):
		s.ack(p, now)
		return nil
	default:
		p.failure, p.ackedAt = new(o), time.Time{}
	}
	if p.inFlight > 0 {
		return nil
	}
	s.timers.remove(p)
	failure := p.failure
	p.failure, p.place = nil, nowhere
	return failure
}

// wantsRequest reports whether the broker should be sent another request now.
func (s *session) wantsRequest(n *node, now time.Time) bool {
	switch {
	case s.nextPartition(n) == nil || now.Before(n.notBefore):
		return false
	case !n.busy():
		return true
	case len(n.requests) >= s.cfg.MaxInFlight || n.throttled:
		return false
	case n.conn == nil || n.conn.addr != n.addr: // the old connection drains first
		return false
	}
	waiting := 0
	for _, p := range n.waiting {
		if p.place != ready || p.leader != n {
			continue
		}
		if p.queue.bytes >= minPipelinedBatch {
			waiting += p.queue.bytes
		}
		if waiting >= pipelineBytes || p.queue.bytes >= p.topic.maxBatch || p.unsent() != nil {
			return true
		}
	}
	return false
}

// nextPartition returns the partition whose turn it is at this broker, or nil.
func (s *session) nextPartition(n *node) *partition {
	for {
		p := n.first()
		if p == nil || s.sendable(p) {
			return p
		}
		p.place = nowhere // whatever makes it sendable schedules it again
	}
}
