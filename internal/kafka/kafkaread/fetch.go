package kafkaread

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"time"

	"github.com/IBM/sarama"
)

const (
	fetchVersion  = 11
	fetchWait     = 500 * time.Millisecond
	minFetchBytes = 64 << 10 // a broker returns the first batch whole even if it is larger
	fetchBytes    = 1 << 20
	maxFetchBytes = 64 << 20 // below sarama.MaxResponseSize
)

// ErrOpenTransaction means that a transaction inside the requested range stayed open for RetryTimeout.
var ErrOpenTransaction = errors.New("an open transaction blocks read_committed consumers")

// Record is a committed record. Its slices stay valid after the visit, but keep the whole fetch
// response in memory.
type Record struct {
	Offset        int64
	Timestamp     time.Time
	Key           []byte
	Value         []byte
	Headers       []*sarama.RecordHeader
	Transactional bool // it was written in a transaction
}

// Read calls visit for each committed record in the range, in offset order. It waits for open
// transactions in the range to end, and skips offsets that retention has deleted. An error from
// visit ends the read and is returned unchanged.
func (r *Reader) Read(ctx context.Context, p Partition, offsets Range, visit func(Record) error) error {
	// The requests start small and grow, so that a short read does not fetch much more than it visits.
	for size := int32(minFetchBytes); offsets.Start < offsets.End; size = min(2*size, fetchBytes) {
		var fetched page
		err := r.retry(ctx, func() (err error) {
			fetched, err = r.nextPage(ctx, p, offsets.Start, size)
			return err
		})
		if err != nil {
			return fmt.Errorf("read partition %s at offset %d: %w", p, offsets.Start, err)
		}
		for _, batch := range fetched.committed {
			if err := visitBatch(batch, offsets, visit); err != nil {
				return err
			}
		}
		offsets.Start = fetched.next
	}
	return nil
}

func visitBatch(batch *sarama.RecordBatch, offsets Range, visit func(Record) error) error {
	for _, rec := range batch.Records {
		record := Record{
			Offset:        batch.FirstOffset + rec.OffsetDelta,
			Timestamp:     batch.FirstTimestamp.Add(rec.TimestampDelta),
			Key:           rec.Key,
			Value:         rec.Value,
			Headers:       rec.Headers,
			Transactional: batch.IsTransactional,
		}
		if record.Offset < offsets.Start || record.Offset >= offsets.End {
			continue
		}
		if batch.LogAppendTime {
			record.Timestamp = batch.MaxTimestamp
		}
		if err := visit(record); err != nil {
			return err
		}
	}
	return nil
}

// nextPage returns a page that ends after offset, or an error.
func (r *Reader) nextPage(ctx context.Context, p Partition, offset int64, size int32) (page, error) {
	for ; size <= maxFetchBytes; size *= 2 {
		block, err := r.fetch(ctx, p, offset, size)
		if errors.Is(err, sarama.ErrOffsetOutOfRange) {
			return r.skipDeleted(ctx, p, offset)
		}
		if err != nil {
			return page{}, err
		}
		fetched, err := filterCommitted(block)
		switch {
		case err != nil || fetched.next > offset:
			return fetched, err
		case fetched.truncated: // emptied batches came first, so the broker cut the next one short
			continue
		case endOfEmptyBatches(block) > offset:
			return page{next: endOfEmptyBatches(block)}, nil
		case block.LastStableOffset <= offset && offset < block.HighWaterMarkOffset:
			return page{}, ErrOpenTransaction
		}
		return page{}, errors.New("the broker returned no records")
	}
	return page{}, sarama.ErrMessageSizeTooLarge
}

func (r *Reader) fetch(ctx context.Context, p Partition, offset int64, size int32) (*sarama.FetchResponseBlock, error) {
	const noSession, anyLeaderEpoch = -1, -1
	disableFetchMeter(p.Topic)
	req := &sarama.FetchRequest{
		Version:      fetchVersion,
		MaxWaitTime:  int32(fetchWait.Milliseconds()),
		MinBytes:     1,
		MaxBytes:     size,
		Isolation:    sarama.ReadCommitted,
		SessionEpoch: noSession,
	}
	req.AddBlock(p.Topic, p.ID, offset, size, anyLeaderEpoch)
	var resp *sarama.FetchResponse
	err := r.requestLeader(ctx, p, func(b *sarama.Broker) (err error) {
		resp, err = b.Fetch(req)
		return err
	})
	if err != nil {
		return nil, err
	}
	block := resp.GetBlock(p.Topic, p.ID)
	switch {
	case resp.ErrorCode != 0:
		return nil, sarama.KError(resp.ErrorCode)
	case block == nil && resp.ThrottleTime > 0:
		return nil, fmt.Errorf("the broker throttles this client for %v, and returns no records; raise its quota consumer_byte_rate", resp.ThrottleTime)
	case block == nil:
		return nil, sarama.ErrIncompleteResponse
	case block.Err != sarama.ErrNoError:
		return nil, block.Err
	}
	return block, nil
}

// skipDeleted moves on to the log start offset. An offset beyond the log's end remains an error.
func (r *Reader) skipDeleted(ctx context.Context, p Partition, offset int64) (page, error) {
	start, err := r.listOffset(ctx, p, sarama.OffsetOldest)
	if err == nil && start <= offset {
		err = sarama.ErrOffsetOutOfRange
	}
	return page{next: start}, err
}

// endOfEmptyBatches returns the offset after a response that holds only batches emptied by
// compaction, or 0. sarama drops such batches and keeps their end in an unexported field. Without
// it they look like a response without data, as slow tiered storage returns, and stepping over
// that would skip records.
func endOfEmptyBatches(block *sarama.FetchResponseBlock) int64 {
	next := reflect.Indirect(reflect.ValueOf(block).Elem().FieldByName("recordsNextOffset"))
	if !next.CanInt() {
		return 0
	}
	return next.Int()
}
