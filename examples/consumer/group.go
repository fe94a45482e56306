package main

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/IBM/sarama"
)

const retryInterval = time.Second

// consume applies the topic's events until ctx is done, and then closes the group.
func consume(ctx context.Context, group sarama.ConsumerGroup, b billing) error {
	var logging sync.WaitGroup
	defer logging.Wait()
	logging.Go(func() {
		for err := range group.Errors() {
			slog.Warn("consumer group error", "error", err)
		}
	})

	// Consume returns after a rebalance or a failure. The next call resumes after the last marked records.
	for {
		if err := group.Consume(ctx, []string{topic}, b); err != nil && ctx.Err() == nil {
			slog.Warn("cannot consume, retrying", "topic", topic, "error", err)
		}
		if !waitToRetry(ctx) {
			return group.Close()
		}
	}
}

func (billing) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (billing) Cleanup(sarama.ConsumerGroupSession) error { return nil }

// ConsumeClaim handles the records of one partition, in order. It does not return when an event fails, because sarama would
// then end the session, and interrupt all other partitions too.
func (b billing) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for record := range claim.Messages() {
		if !b.applyWithRetries(session.Context(), record) {
			break // the partition's next owner starts with this record
		}
		session.MarkMessage(record, "") // only after the database has committed
	}
	return nil
}

// applyWithRetries returns false if a rebalance or a shutdown ends ctx before the event is applied.
func (b billing) applyWithRetries(ctx context.Context, record *sarama.ConsumerMessage) bool {
	for {
		err := b.apply(ctx, record)
		if err == nil {
			return true
		}
		if ctx.Err() == nil {
			slog.Warn("cannot apply event, retrying", "id", header(record, "id"), "partition", record.Partition, "offset", record.Offset, "error", err)
		}
		if !waitToRetry(ctx) {
			return false
		}
	}
}

// waitToRetry returns false if ctx is done before the next attempt is due.
func waitToRetry(ctx context.Context) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(retryInterval):
		return true
	}
}
