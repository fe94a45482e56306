package main

import (
	"context"
	"encoding/json"
	"errors"

	"github.com/IBM/sarama"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/outbox-relay/outbox-relay/schema/inbox"
)

// billing turns events into invoices. It is safe for concurrent use, because sarama handles each partition in its own goroutine.
type billing struct{ pool *pgxpool.Pool }

func (b billing) apply(ctx context.Context, record *sarama.ConsumerMessage) error {
	eventType := header(record, "eventType")
	if eventType == "" {
		return errors.New("the record was sent without the header eventType")
	}
	if eventType != "OrderPaid" {
		return nil
	}
	var paid struct{ Cents int64 }
	if err := json.Unmarshal(record.Value, &paid); err != nil {
		return err
	}
	return pgx.BeginFunc(ctx, b.pool, func(tx pgx.Tx) error {
		_, err := inbox.Once(ctx, tx, consumer, header(record, "id"), func() error {
			_, err := tx.Exec(ctx, `INSERT INTO invoices (order_id, cents) VALUES ($1, $2)`, string(record.Key), paid.Cents)
			return err
		})
		return err
	})
}

func header(record *sarama.ConsumerMessage, name string) string {
	for _, h := range record.Headers {
		if string(h.Key) == name {
			return string(h.Value)
		}
	}
	return ""
}
