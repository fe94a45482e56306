package main

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outbox-relay/outbox-relay/examples/orders/service"
)

// typeHeader is the header that carries the outbox's type column.
const typeHeader = "eventType"

// eventBuffer holds all events of -once. If the watcher had to wait for the busy shop, it would fetch the next records late,
// and that wait would count as the relay's latency.
const eventBuffer = onceOrders * (onceItems + 2)

// event is a record as a consumer sees it.
type event struct {
	row
	topic   string
	arrived time.Time
	latency time.Duration // since just before its commit
}

// watcher reads the topic independently of the billing consumer.
type watcher struct {
	events chan event
	failed chan error
	close  func()
}

// watch starts reading the topic from its beginning.
func watch(brokers []string, extra []kgo.Opt) (*watcher, error) {
	client, err := kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(brokers...), kgo.ConsumeTopics(service.Topic)}, extra...)...)
	if err != nil {
		return nil, fmt.Errorf("create a Kafka client: %w", err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	var reading sync.WaitGroup
	w := &watcher{events: make(chan event, eventBuffer), failed: make(chan error, 1), close: func() {
		cancel()
		reading.Wait()
		client.Close()
	}}
	reading.Go(func() { w.failed <- w.read(ctx, client) })
	return w, nil
}

func (w *watcher) read(ctx context.Context, client *kgo.Client) error {
	for {
		fetches := client.PollFetches(ctx)
		arrived := time.Now()
		if err := fetches.Err(); err != nil {
			return fmt.Errorf("consume %s: %w", service.Topic, err)
		}
		for record := range fetches.RecordsAll() {
			select {
			case w.events <- event{row: rowOf(record), topic: record.Topic, arrived: arrived}:
			case <-ctx.Done():
				return ctx.Err()
			}
		}
	}
}

// rowOf returns the columns that a record carries.
func rowOf(record *kgo.Record) row {
	r := row{Key: string(record.Key), Value: string(record.Value)}
	for _, header := range record.Headers {
		switch header.Key {
		case "id":
			r.ID = string(header.Value)
		case typeHeader:
			r.Type = string(header.Value)
		}
	}
	return r
}
