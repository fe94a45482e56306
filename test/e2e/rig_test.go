package e2e_test

import (
	"context"
	"crypto/rand"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/outbox-relay/outbox-relay/schema/outbox"
	"github.com/outbox-relay/outbox-relay/test/harness/freeport"
	"github.com/outbox-relay/outbox-relay/test/harness/judge"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
	"github.com/outbox-relay/outbox-relay/test/harness/load"
	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

const patience = proctest.Patience

// partitions of each topic: more than one, so that order is a matter of keys.
const partitions = 4

// setup says what is special about a rig. The zero value is right for most tests.
type setup struct {
	server *pgserver.Server // nil for the shared one
	dead   bool             // no broker is there
	fake   []kfake.Opt      // if set, the brokers are inside the test
	table  string           // DDL of the table outbox; empty for Debezium's default columns
	bare   bool             // the test prepares the database itself, instead of -setup
	plain  bool             // without the race detector, also in make race
}

// rig is what stands around the relays of one test: a database with an outbox, a slot nobody else uses, two aggregate
// types with topics of their own, and a reader of these topics.
type rig struct {
	setup
	db        *pgtest.DB
	conn      *pgx.Conn
	slot      string
	types     []string // aggregate types
	bootstrap string
	brokers   *kfake.Cluster // those inside the test
	seen      *judge.Consumer
}

func newRig(t testing.TB, s setup) *rig {
	t.Helper()
	if s.server == nil {
		s.server = pgtest.Shared(t)
	}
	prefix := kafkatest.UniquePrefix(t)
	r := &rig{setup: s, slot: "e2e_" + strings.ToLower(rand.Text()[:12]), types: []string{prefix + "order", prefix + "customer"}}
	r.db = pgtest.CreateDB(t, s.server)
	r.conn = r.db.Connect(t)
	if s.table != "" {
		r.db.Exec(t, s.table)
	} else if err := load.CreateTable(wait.Context(t, patience), r.db.DSN); err != nil {
		t.Fatal(err)
	}
	switch {
	case s.dead:
		r.bootstrap = nobody(t)
	case s.fake != nil:
		r.bootstrap, r.brokers = kafkatest.NewFake(t, partitions, r.topics(), s.fake...)
	default:
		r.bootstrap = kafkatest.Shared(t).Bootstrap()
		for _, topic := range r.topics() {
			kafkatest.Topic(t, kafkatest.Shared(t), topic, partitions)
		}
	}
	if !s.bare {
		r.setUp(t)
	}
	r.seen = r.read(t, r.topics()...)
	return r
}

// setUp runs -setup for a relay without slot recovery.
func (r *rig) setUp(t testing.TB, extra ...string) {
	t.Helper()
	proctest.SetUp(t, append([]string{"-database.url", r.db.DSN, "-slot.name", r.slot, "-slot.recover=false"}, extra...)...)
}

// nobody is an address where nobody listens.
func nobody(t testing.TB) string {
	t.Helper()
	ports, err := freeport.Pick(1)
	if err != nil {
		t.Fatal(err)
	}
	return fmt.Sprintf("127.0.0.1:%d", ports[0])
}

func (r *rig) topics() []string {
	topics := make([]string, len(r.types))
	for i, kind := range r.types {
		topics[i] = load.Topic(kind)
	}
	return topics
}

// read starts to read topics, which may appear later.
func (r *rig) read(t testing.TB, topics ...string) *judge.Consumer {
	t.Helper()
	consumer, err := judge.NewConsumer(judge.ConsumerConfig{Brokers: strings.Split(r.bootstrap, ","), Topics: topics})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(consumer.Close)
	return consumer
}

// launch starts a relay and does not wait for anything. Later arguments win, so that extra ones can replace the rig's.
func (r *rig) launch(t testing.TB, extra ...string) *proctest.Relay {
	t.Helper()
	flags := []string{"-race"}
	if r.plain || !proctest.RaceEnabled() {
		flags = nil
	}
	args := []string{"-database.url", r.db.DSN, "-slot.name", r.slot, "-bootstrap.servers", r.bootstrap}
	return proctest.Launch(t, procs.Config{Path: proctest.Build(t, procs.RelayPackage, flags...), Args: append(args, extra...)})
}

// stream starts a relay and waits until it streams.
func (r *rig) stream(t testing.TB, extra ...string) *proctest.Relay {
	t.Helper()
	return r.launch(t, extra...).Streaming(t)
}

// insert commits a row for each of the keys, each in a transaction of its own, and returns what must arrive of them.
func (r *rig) insert(t testing.TB, keys ...string) []judge.Committed {
	t.Helper()
	var rows []judge.Committed
	for _, key := range keys {
		c := judge.Committed{ID: outbox.NewID(), Key: key, Topic: load.Topic(r.types[0]), Hash: judge.Hash([]byte(`{"key": "` + key + `"}`))}
		r.run(t, `INSERT INTO outbox (id, aggregatetype, aggregateid, type, payload) VALUES ($1, $2, $3, 'Changed', $4)`,
			c.ID, r.types[0], key, `{"key": "`+key+`"}`)
		rows = append(rows, c)
	}
	return rows
}

// run runs a statement.
func (r *rig) run(t testing.TB, sql string, args ...any) {
	t.Helper()
	if _, err := r.conn.Exec(wait.Context(t, patience), sql, args...); err != nil {
		t.Fatalf("run %q: %v", sql, err)
	}
}

// scalar runs a query with one result.
func scalar[T any](t testing.TB, r *rig, sql string, args ...any) T {
	t.Helper()
	var v T
	if err := r.conn.QueryRow(wait.Context(t, patience), sql, args...).Scan(&v); err != nil {
		t.Fatalf("query %q: %v", sql, err)
	}
	return v
}

// holds returns a check that errs while a condition on the rig's slot, as SQL writes it, is not true.
func (r *rig) holds(condition string, args ...any) func(context.Context) error {
	return func(ctx context.Context) error {
		var yes bool
		var slot string
		err := r.conn.QueryRow(ctx, `SELECT `+condition+`, s::text FROM pg_replication_slots s WHERE slot_name = '`+r.slot+`'`, args...).Scan(&yes, &slot)
		if err == nil && !yes {
			err = fmt.Errorf("not so: %s, of the slot %s", condition, slot)
		}
		return err
	}
}

// throughout calls check every 100 ms for d and fails the test at its first error. It is for states that must last,
// which no event can prove.
func throughout(t testing.TB, d time.Duration, check func(context.Context) error) {
	t.Helper()
	end, tick := time.After(d), time.Tick(100*time.Millisecond)
	for {
		if err := check(t.Context()); err != nil {
			t.Fatal(err)
		}
		select {
		case <-tick:
		case <-end:
			return
		}
	}
}

// arrive waits until all of the rows have arrived.
func (r *rig) arrive(t testing.TB, rows []judge.Committed) {
	t.Helper()
	if err := r.seen.WaitFor(wait.Context(t, patience), rows); err != nil {
		t.Fatal(err)
	}
}

// finish waits until all of the rows have arrived, stops the relay and judges everything that the topics hold then. The
// rows are numbered as they stand, unless they have numbers.
func (r *rig) finish(t testing.TB, p *proctest.Relay, rows []judge.Committed) judge.Report {
	t.Helper()
	r.arrive(t, rows)
	p.Stop(t)
	return r.judge(t, rows)
}

func (r *rig) judge(t testing.TB, rows []judge.Committed) judge.Report {
	t.Helper()
	if err := r.seen.ReadAll(wait.Context(t, patience)); err != nil {
		t.Fatal(err)
	}
	for i := range rows {
		if rows[i].Seq == 0 {
			rows[i].Seq = int64(i + 1)
		}
	}
	report := judge.Judge(rows, r.seen.Records())
	t.Log(report)
	return report
}

// once demands that everything arrived exactly once.
func once(t testing.TB, report judge.Report) {
	t.Helper()
	if err := report.ExactlyOnce(); err != nil {
		t.Error(err)
	}
}

// nothingLost demands that everything arrived in order; repeats are allowed.
func nothingLost(t testing.TB, report judge.Report) {
	t.Helper()
	if err := report.AtLeastOnce(); err != nil {
		t.Error(err)
	}
}
