package pattern_test

import (
	"context"
	"database/sql"
	"fmt"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	_ "github.com/jackc/pgx/v5/stdlib"

	"github.com/outbox-relay/outbox-relay/examples/orders/billing"
	"github.com/outbox-relay/outbox-relay/examples/orders/service"
	"github.com/outbox-relay/outbox-relay/test/harness/faultproxy"
	"github.com/outbox-relay/outbox-relay/test/harness/judge"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/pooler"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

const (
	partitions = 4 // more than one, so that order is a matter of keys

	lease = 4 * time.Second // short, so that a test outlasts it
)

// impatient makes every time limit of the relay a short one, so that a test of seconds outlasts them all.
var impatient = []string{
	"-request.timeout.ms", "500", "-retry.backoff.ms", "20", "-retry.backoff.max.ms", "200", "-metadata.max.age.ms", "500",
	"-status.update.interval.ms", "200", "-ready.max-age", "1s", "-lease.duration", lease.String(),
}

// stand is what one test needs. The relay reaches both servers over links; service, billing and judge reach them
// directly.
type stand struct {
	polling  bool // the relay reads the table, through PgBouncer
	db       *pgtest.DB
	conn     *pgx.Conn // for queries of the test
	broker   *broker
	topic    string
	postgres *faultproxy.Proxy
	dsn      string // over that link
	kafka    *faultproxy.Proxy
	seen     *judge.Consumer // everything that the topic holds
}

// newStand makes a database and a topic.
func newStand(t *testing.T, b *broker, polling bool) *stand {
	t.Helper()
	s := &stand{polling: polling, db: pgtest.NewDB(t), broker: b, kafka: <-b.links, topic: kafkatest.UniquePrefix(t) + "orders"}
	t.Cleanup(func() {
		s.kafka.Heal()
		b.links <- s.kafka
	})
	dsn := s.db.DSN
	if polling {
		dsn = pooler.Start(t, s.db.Server)(s.db.Name)
	}
	s.postgres, s.dsn = faultproxy.Before(t, dsn)
	must(t, "create the topic", b.CreateTopic(wait.Context(t, patience), s.topic, partitions, 1, nil))
	s.conn = s.db.Connect(t)
	must(t, "create tables", service.CreateTables(wait.Context(t, patience), s.conn))
	must(t, "create tables", billing.CreateTables(wait.Context(t, patience), s.open(t)))
	if polling {
		s.setUpPolling(t)
	} else {
		proctest.SetUp(t, "-database.url", s.db.DSN, "-slot.name", s.db.Name, "-table.include.list", "public.outbox", "-slot.recover=false")
	}
	s.seen = newJudge(t, b.Bootstrap(), s.topic)
	return s
}

func (s *stand) setUpPolling(t testing.TB) {
	t.Helper()
	must(t, "set up polling", procs.SetUpPolling(wait.Context(t, patience), proctest.Build(t, procs.RelayPackage), s.db.DSN, s.db.Name))
}

func newJudge(t testing.TB, brokers, topic string) *judge.Consumer {
	t.Helper()
	consumer, err := judge.NewConsumer(judge.ConsumerConfig{Brokers: []string{brokers}, Topics: []string{topic}})
	must(t, "read the topic", err)
	t.Cleanup(consumer.Close)
	return consumer
}

// flow starts billing and the relay, and lets first events through. It returns how many.
func (s *stand) flow(t testing.TB) (*biller, *proctest.Relay, int) {
	t.Helper()
	b, r := s.bill(t), s.launch(t).Streaming(t)
	n := s.trade(t, "first-")
	must(t, "wait for the first events", s.seen.WaitIDs(wait.Context(t, patience), n))
	r.AwaitUnacked(t, 0)
	return b, r, n
}

// open opens billing's database, which is that of the orders.
func (s *stand) open(t testing.TB) *sql.DB {
	t.Helper()
	db, err := sql.Open("pgx", s.db.DSN)
	must(t, "open billing's database", err)
	t.Cleanup(func() { must(t, "close billing's database", db.Close()) })
	return db
}

// launch starts the relay's program on the stand.
func (s *stand) launch(t testing.TB, extra ...string) *proctest.Relay {
	t.Helper()
	args := append([]string{"-table.fields.additional.placement", "sequence:header", "-route.topic.replacement", s.topic}, impatient...)
	if s.polling {
		args = append(args, "-mode", "polling")
	}
	return launch(t, s.db, s.dsn, s.kafka.Addr(), append(args, extra...)...)
}

// launch starts a relay whose slot has the name of the database, which no other test has.
func launch(t testing.TB, db *pgtest.DB, dsn, brokers string, extra ...string) *proctest.Relay {
	t.Helper()
	return proctest.Launch(t, procs.Config{Args: append([]string{
		"-database.url", dsn, "-slot.name", db.Name, "-table.include.list", "public.outbox", "-bootstrap.servers", brokers,
	}, extra...)}).Listening(t)
}

// records is how many the topic holds, as far as they have been read.
func (s *stand) records() int {
	n, _ := s.seen.Count()
	return n
}

// one runs a query for one value.
func one[T any](t testing.TB, conn *pgx.Conn, query string, args ...any) T {
	t.Helper()
	var v T
	must(t, "query", conn.QueryRow(wait.Context(t, patience), query, args...).Scan(&v))
	return v
}

// awaitRecords waits until the topic holds at least n records.
func (s *stand) awaitRecords(t testing.TB, n int) {
	t.Helper()
	wait.Until(t, patience, fmt.Sprintf("the topic holds %d records", n), func(context.Context) error {
		if got := s.records(); got < n {
			return fmt.Errorf("it holds %d", got)
		}
		return nil
	})
}
