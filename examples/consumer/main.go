// Command consumer reads the topic outbox.event.order with sarama, and writes one invoice for each OrderPaid event, even if
// the event is delivered twice. docs/go.md explains it.
//
// Its database needs the tables that outbox-relay -print-ddl=inbox prints, and this one:
//
//	CREATE TABLE invoices (order_id text, cents bigint);
//
// Run it with a connection string and a comma-separated list of brokers:
//
//	DATABASE_URL=postgres://billing@localhost/billing BROKERS=localhost:9092 go run ./examples/consumer
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/IBM/sarama"
	"github.com/jackc/pgx/v5/pgxpool"
)

const (
	topic    = "outbox.event.order"
	consumer = "billing" // names the consumer group, and its rows in the inbox
)

func main() {
	if err := run(os.Getenv("DATABASE_URL"), os.Getenv("BROKERS")); err != nil {
		fmt.Fprintln(os.Stderr, "consumer:", err)
		os.Exit(1)
	}
}

func run(databaseURL, brokers string) error {
	if databaseURL == "" || brokers == "" {
		return errors.New("set DATABASE_URL and BROKERS")
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	pool, err := pgxpool.New(ctx, databaseURL)
	if err != nil {
		return fmt.Errorf("read DATABASE_URL: %w", err)
	}
	defer pool.Close()

	config := sarama.NewConfig()
	config.Consumer.Offsets.Initial = sarama.OffsetOldest // by default, a new group skips existing events
	config.Consumer.IsolationLevel = sarama.ReadCommitted // needed if the relay has a transactional.id
	config.Metadata.AllowAutoTopicCreation = false        // the topic would get the brokers' partition count
	config.Consumer.Return.Errors = true
	group, err := sarama.NewConsumerGroup(strings.Split(brokers, ","), consumer, config)
	if err != nil {
		return fmt.Errorf("connect to Kafka: %w", err)
	}
	return consume(ctx, group, billing{pool})
}
