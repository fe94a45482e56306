package scaling_test

import (
	"context"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/judge"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
	"github.com/outbox-relay/outbox-relay/test/harness/load"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// profile is a kind of installation, for which the page may have its own steps.
type profile struct {
	name        string
	polls       bool
	deletes     bool // the writers delete their rows, so there is no slot recovery
	exactlyOnce bool
}

func (p profile) recovers() bool { return !p.polls && !p.deletes }

var (
	streaming       = profile{name: "streaming"}
	exactlyOnce     = profile{name: "exactly-once", exactlyOnce: true}
	polling         = profile{name: "polling", polls: true, exactlyOnce: true}
	deletingWriters = profile{name: "deleting writers", deletes: true, exactlyOnce: true}
)

func inEveryProfile(t *testing.T, test func(*testing.T, *fleet)) {
	t.Parallel()
	for _, p := range []profile{streaming, exactlyOnce, polling, deletingWriters} {
		t.Run(p.name, func(t *testing.T) {
			t.Parallel()
			test(t, newFleet(t, p))
		})
	}
}

// fleet is the databases and writers that feed one topic. Its methods fail the test on any error.
type fleet struct {
	profile
	t         *testing.T
	prefix    string // makes names unique on the shared broker
	brokers   string
	consumer  *judge.Consumer
	databases []*database
	writers   map[string]*writer // those that are running, by tenant
}

func newFleet(t *testing.T, p profile) *fleet {
	t.Helper()
	cluster := kafkatest.Shared(t)
	f := &fleet{profile: p, t: t, prefix: kafkatest.UniquePrefix(t), brokers: cluster.Bootstrap(), writers: map[string]*writer{}}
	kafkatest.Topic(t, cluster, f.topic(), 3)
	var err error
	f.consumer, err = judge.NewConsumer(judge.ConsumerConfig{Brokers: cluster.Addrs(), Topics: []string{f.topic()}})
	must(t, err)
	t.Cleanup(f.consumer.Close)
	return f
}

const aggregateType = "order"

func (f *fleet) topic() string { return f.prefix + load.Topic(aggregateType) }

func (f *fleet) context() context.Context { return wait.Context(f.t, proctest.Patience) }

// writer is the application of one tenant.
type writer struct {
	*load.Load
	cancel context.CancelFunc
	result chan error
}

// startWriting starts contending writers on the outbox in each tenant's schema.
func (f *fleet) startWriting(db *database, tenants ...string) {
	f.t.Helper()
	for _, tenant := range tenants {
		db.keepLedger(tenant)
		ctx, cancel := context.WithCancel(f.t.Context())
		w := &writer{cancel: cancel, result: make(chan error, 1), Load: load.New(load.Config{
			DSN:            db.DSN + "&search_path=" + tenant,
			AggregateTypes: []string{aggregateType},
			KeyPrefix:      tenant + "-",
			Keys:           6, // few, so that any gap breaks the order
			Writers:        2,
			MaxRows:        5,
			RowsPerSecond:  40,
			RollbackShare:  0.1,
			DeleteRows:     f.deletes,
		})}
		f.writers[tenant] = w
		go func() { w.result <- w.Run(ctx) }()
		f.t.Cleanup(func() { f.stopWriting(tenant) })
	}
	f.awaitWrites()
}

// stopWriting lets a tenant's transactions end.
func (f *fleet) stopWriting(tenant string) {
	f.t.Helper()
	if w := f.writers[tenant]; w != nil {
		delete(f.writers, tenant)
		w.cancel()
		must(f.t, <-w.result)
	}
}

// awaitWrites waits until every running writer has committed more events.
func (f *fleet) awaitWrites() {
	f.t.Helper()
	const more = 15
	targets := map[*writer]int{}
	for _, w := range f.writers {
		targets[w] = w.Rows() + more
	}
	for w, rows := range targets {
		must(f.t, w.WaitRows(f.context(), rows))
	}
}

func (f *fleet) committed() (events []judge.Committed) {
	f.t.Helper()
	for _, db := range f.databases {
		events = append(events, db.ledger()...)
	}
	return events
}

// awaitDelivery waits for more writes, and then until every event committed so far is in Kafka.
func (f *fleet) awaitDelivery() {
	f.t.Helper()
	f.awaitWrites()
	committed := f.committed()
	if err := f.consumer.WaitFor(f.context(), committed); err != nil {
		f.t.Fatalf("%v\n%s", err, judge.Judge(committed, f.consumer.Records()))
	}
}

// judge stops the writers, and compares the topic with all ledgers.
func (f *fleet) judge() judge.Report {
	f.t.Helper()
	f.awaitWrites()
	for tenant := range f.writers {
		f.stopWriting(tenant)
	}
	f.awaitDelivery()
	must(f.t, f.consumer.ReadAll(f.context()))
	report := judge.Judge(f.committed(), f.consumer.Records())
	f.t.Log(report)
	return report
}
