package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"sync"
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

// service is a running example.
type service struct {
	t       *testing.T
	db      *pgtest.DB
	brokers string
	address string
}

// startService runs the example with further options, and requires a clean shutdown when the test ends.
func startService(t *testing.T, db *pgtest.DB, adminURL string, options map[string]string) *service {
	brokers, _ := kafkatest.NewFake(t, 1, []string{"outbox.event.order"})
	ports, err := freeport.Pick(1)
	must(t, err)
	s := &service{t: t, db: db, brokers: brokers, address: fmt.Sprint("127.0.0.1:", ports[0])}
	config := outboxrelay.Config{DatabaseURL: s.db.DSN, Brokers: []string{brokers}, Options: maps.Clone(relayOptions)}
	maps.Copy(config.Options, options)
	done := make(chan error, 1)
	go func() { done <- run(t.Context(), config, adminURL, s.address) }()
	t.Cleanup(func() { must(t, <-done) })
	return s
}

// await waits until the relay's /readyz matches a pattern.
func (s *service) await(pattern string) {
	s.t.Helper()
	wait.Until(s.t, time.Minute, "/readyz matches "+pattern, func(ctx context.Context) error {
		_, body, err := procs.Get(ctx, s.address, "/outbox/readyz")
		if err == nil && !regexp.MustCompile(pattern).Match(body) {
			err = errors.New(string(body))
		}
		return err
	})
}

func (s *service) order(id string) {
	s.t.Helper()
	response, err := http.Post("http://"+s.address+"/orders/"+id, "", nil)
	must(s.t, err)
	must(s.t, response.Body.Close())
	if response.StatusCode != http.StatusCreated {
		s.t.Fatalf("the order got %s", response.Status)
	}
}

const unsendableEvent = `INSERT INTO outbox (aggregatetype, aggregateid, type, payload) VALUES ('no topic', '1', 'Placed', '{}')`

func TestOrderReachesKafkaAfterAnUnsendableEvent(t *testing.T) {
	s := startService(t, pgtest.NewDB(t), "", nil)
	s.await(`^ok`)
	s.db.Exec(t, unsendableEvent)
	s.order("42")
	record := kafkatest.Read(t, []string{s.brokers}, kafkatest.Count(1), "outbox.event.order")[0]
	if string(record.Key) != "42" || kafkatest.Header(record, "channel") != "web" {
		t.Errorf("got key %s with headers %s", record.Key, record.Headers)
	}
}

func TestOrdersAreAcceptedAfterTheRelayHasStopped(t *testing.T) {
	s := startService(t, pgtest.NewDB(t), "", map[string]string{"errors.tolerance": "none", "errors.deadletterqueue.topic.name": ""})
	s.await(`^ok`)
	s.db.Exec(t, unsendableEvent)
	s.await(`\(ended\).*INVALID_TOPIC`)
	s.order("42")
}

func TestOrderReachesKafkaAfterAFailedSetup(t *testing.T) {
	db := pgtest.NewDB(t)
	options := map[string]string{"slot.name": db.Name}
	maps.Copy(options, relayOptions)
	must(t, outboxrelay.Setup(t.Context(), outboxrelay.Config{DatabaseURL: db.DSN, Options: options}, ""))

	s := startService(t, db, strings.Replace(db.DSN, "//postgres", "//former_administrator", 1), options)
	s.await(`^ok`)
	s.order("42")
	kafkatest.Read(t, []string{s.brokers}, kafkatest.Count(1), "outbox.event.order")
}

func TestOrdersAreAcceptedWithOptionsThatCannotWork(t *testing.T) {
	s := startService(t, newDatabase(t), "", map[string]string{"table.field.event.key": "renamed"})
	s.await(`\(ended\)`)
	s.order("42")
}

// The role may create nothing, so the setup fails too.
func TestRelayThatStartsBeforeTheMigrationDelivers(t *testing.T) {
	db := pgtest.NewDB(t)
	role := db.Name + "_relay"
	db.Exec(t, `CREATE ROLE `+role+` LOGIN REPLICATION; REVOKE CREATE ON SCHEMA public FROM PUBLIC`)
	brokers, _ := kafkatest.NewFake(t, 1, []string{"outbox.event.order"})
	options := map[string]string{"slot.name": db.Name, "database.user": role}
	maps.Copy(options, relayOptions)
	mux := http.NewServeMux()
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() {
		runOutbox(t.Context(), outboxrelay.Config{DatabaseURL: db.DSN, Brokers: []string{brokers}, Options: options}, "", mux)
	})
	(&service{t: t, address: server.Listener.Addr().String()}).await(`\(ended\)`)

	db.Exec(t, outboxtest.MigrationSQL(t, options))
	db.Exec(t, `INSERT INTO outbox (aggregatetype, aggregateid, type, payload) VALUES ('order', '42', 'Placed', '{}')`)
	kafkatest.Read(t, []string{brokers}, kafkatest.Count(1), "outbox.event.order")
}
