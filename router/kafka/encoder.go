package kafka

import (
	"slices"
	"time"

	"github.com/IBM/sarama"

	"github.com/outbox-relay/outbox-relay/router"
)

// encoder converts requests to sarama's types. sarama wants a struct for each record, header and
// batch. They come from slabs that the next request reuses, so a record costs no allocation.
type encoder struct {
	batches []sarama.RecordBatch
	recs    []sarama.Record
	recPtrs []*sarama.Record
	headers []sarama.RecordHeader
	hdrPtrs []*sarama.RecordHeader
	keys    []byte // of headers, which are strings in a Message
}

// build returns a request that is valid until release. A batch encodes the same on every attempt, except for the
// timestamps: a broker recognizes a retry by its sequence numbers.
func (e *encoder) build(cfg *Config, r *request) *sarama.ProduceRequest {
	e.recs = slices.Grow(e.recs[:0], r.records)
	e.recPtrs = slices.Grow(e.recPtrs[:0], r.records)
	e.headers, e.hdrPtrs = slices.Grow(e.headers[:0], r.records), slices.Grow(e.hdrPtrs[:0], r.records)
	e.keys = slices.Grow(e.keys[:0], 1) // not nil, or an empty header name would become null
	e.batches = slices.Grow(e.batches[:0], len(r.parts))
	req := &sarama.ProduceRequest{
		RequiredAcks: sarama.WaitForAll,
		// The broker times out a little earlier than we do, so that its error reaches us.
		Timeout:         int32(cfg.RequestTimeout.Milliseconds() * 9 / 10),
		Version:         produceVersion,
		TransactionalID: r.transactionalID,
	}
	for i := range r.parts {
		sent := &r.parts[i]
		e.batches = append(e.batches, sarama.RecordBatch{
			PartitionLeaderEpoch: -1,
			Version:              2,
			Codec:                codecs[cfg.CompressionType],
			CompressionLevel:     sarama.CompressionLevelDefault,
			ProducerID:           sent.who.id,
			ProducerEpoch:        sent.who.epoch,
			FirstSequence:        sent.sequence,
			IsTransactional:      r.transactionalID != nil,
		})
		b := &e.batches[len(e.batches)-1]
		e.fill(b, sent, &cfg.DeadLetters)
		req.AddBatch(sent.partition.topic.name, sent.partition.id, b)
	}
	return req
}

// fill makes a record of each message.
func (e *encoder) fill(b *sarama.RecordBatch, sent *part, dead *DeadLetters) {
	base := sent.timestampOf(sent.messages.head)
	first, latest := len(e.recs), base
	for m := sent.messages.head; m != nil; m = m.next {
		timestamp := sent.timestampOf(m)
		e.recs = append(e.recs, sarama.Record{
			TimestampDelta: time.Duration(timestamp-base) * time.Millisecond, // sarama writes milliseconds, negative ones too
			OffsetDelta:    int64(len(e.recs) - first),
			Key:            m.Key,
			Value:          m.Value,
			Headers:        e.headersOf(m, dead),
		})
		e.recPtrs = append(e.recPtrs, &e.recs[len(e.recs)-1])
		latest = max(latest, timestamp)
	}
	b.Records = e.recPtrs[first:len(e.recPtrs):len(e.recPtrs)]
	b.LastOffsetDelta = int32(len(b.Records) - 1)
	b.FirstTimestamp, b.MaxTimestamp = time.UnixMilli(base), time.UnixMilli(latest)
}

// headersOf copies header names into a slab; appending may move a slab, which
// leaves what points into the old one as it was.
func (e *encoder) headersOf(m *Message, dead *DeadLetters) []*sarama.RecordHeader {
	first := len(e.hdrPtrs)
	e.addHeaders(m.Headers)
	if m.dead != nil {
		e.addHeaders(dead.contextHeaders(m))
	}
	return e.hdrPtrs[first:len(e.hdrPtrs):len(e.hdrPtrs)]
}

func (e *encoder) addHeaders(headers []router.Header) {
	for i := range headers {
		h, at := &headers[i], len(e.keys)
		e.keys = append(e.keys, h.Key...)
		e.headers = append(e.headers, sarama.RecordHeader{Key: e.keys[at:len(e.keys):len(e.keys)], Value: h.Value})
		e.hdrPtrs = append(e.hdrPtrs, &e.headers[len(e.headers)-1])
	}
}

// release drops the encoded bytes that sarama caches in each batch, so that a request in flight
// costs no memory beyond its messages.
func (e *encoder) release() { clear(e.batches) }
