package main

import (
	"context"
	"fmt"
	"net/http"
	"testing"
	"time"

	outboxrelay "github.com/outbox-relay/outbox-relay"
	"github.com/outbox-relay/outbox-relay/outboxtest"
	"github.com/outbox-relay/outbox-relay/test/harness/freeport"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

func TestMain(m *testing.M) { pgtest.WithShared(m).Run() }

func newDatabase(t *testing.T) *pgtest.DB {
	db := pgtest.NewDB(t)
	db.Exec(t, outboxtest.MigrationSQL(t, relayOptions))
	db.Exec(t, ordersTable)
	return db
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestPlaceOrder(t *testing.T) {
	tx, err := newDatabase(t).Connect(t).Begin(t.Context())
	must(t, err)
	must(t, placeOrder(t.Context(), tx, "42"))
	records := outboxtest.Records(t, tx, relayOptions)
	if len(records) != 1 || string(records[0].Key) != "42" || records[0].Header("eventType") != "OrderPlaced" {
		t.Errorf("got %v", records)
	}
}

func TestOrderReachesKafka(t *testing.T) {
	db := pgtest.NewDB(t)
	brokers, _ := kafkatest.NewFake(t, 1, []string{"outbox.event.order"})
	ports, err := freeport.Pick(1)
	must(t, err)
	address := fmt.Sprint("127.0.0.1:", ports[0])
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	done := make(chan error, 1)
	config := outboxrelay.Config{DatabaseURL: db.DSN, Brokers: []string{brokers}, Options: relayOptions}
	go func() { done <- run(ctx, config, "", address) }()
	_, err = procs.WaitStatus(wait.Context(t, time.Minute), address, "/outbox/readyz", http.StatusOK)
	must(t, err)

	response, err := http.Post("http://"+address+"/orders/42", "", nil)
	must(t, err)
	must(t, response.Body.Close())
	record := kafkatest.Read(t, []string{brokers}, kafkatest.Count(1), "outbox.event.order")[0]
	if string(record.Key) != "42" || kafkatest.Header(record, "channel") != "web" {
		t.Errorf("got key %s with headers %s", record.Key, record.Headers)
	}
	stop()
	must(t, <-done)
}
