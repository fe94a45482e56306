package main

import (
	"context"
	"log/slog"
	"net/http"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/outbox-relay/outbox-relay/schema/outbox"
)

// The lock lets replicas start at the same time.
const ordersTable = `SELECT pg_advisory_xact_lock(hashtext('orders')); CREATE TABLE IF NOT EXISTS orders (id text PRIMARY KEY)`

// relayOptions are shared by the setup, the relay, the pruner and the tests.
var relayOptions = map[string]string{
	"table.field.event.headers":         "headers",
	"table.fields.additional.placement": "type:header:eventType",
	"topic.creation.enable":             "true",
	"errors.tolerance":                  "all", // one bad row must not stop the relay
	"errors.deadletterqueue.topic.name": "orders-outbox.dead",
	"retention":                         "72h",
}

func placeOrder(ctx context.Context, tx pgx.Tx, id string) error {
	if _, err := tx.Exec(ctx, `INSERT INTO orders (id) VALUES ($1)`, id); err != nil {
		return err
	}
	return outbox.Write(ctx, tx, outbox.Event{
		AggregateType: "order",
		AggregateID:   id,
		Type:          "OrderPlaced",
		Payload:       map[string]string{"id": id},
		Headers:       map[string]string{"channel": "web"},
	})
}

func ordersHandler(pool *pgxpool.Pool) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		err := pgx.BeginFunc(r.Context(), pool, func(tx pgx.Tx) error { return placeOrder(r.Context(), tx, r.PathValue("id")) })
		if err != nil {
			slog.ErrorContext(r.Context(), "cannot place the order", "error", err)
			http.Error(w, "the order was not placed", http.StatusInternalServerError)
			return
		}
		w.WriteHeader(http.StatusCreated)
	}
}
