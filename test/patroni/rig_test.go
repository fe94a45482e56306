package patroni_test

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/outbox-relay/outbox-relay/test/harness/judge"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
	"github.com/outbox-relay/outbox-relay/test/harness/load"
	"github.com/outbox-relay/outbox-relay/test/harness/patroni"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

const (
	slot          = "outbox_relay"
	aggregateType = "order"
	prunerPackage = "github.com/outbox-relay/outbox-relay/cmd/outbox-pruner"

	exitIntervention = 3
)

// The ledger gets each event in the event's own transaction, and is never pruned.
const ledgerSQL = `CREATE TABLE ledger AS SELECT id, aggregatetype, aggregateid, payload FROM outbox;
	CREATE FUNCTION record() RETURNS trigger LANGUAGE plpgsql AS $$
		BEGIN INSERT INTO ledger VALUES (NEW.id, NEW.aggregatetype, NEW.aggregateid, NEW.payload); RETURN NULL; END $$;
	CREATE TRIGGER record AFTER INSERT ON outbox FOR EACH ROW EXECUTE FUNCTION record()`

// rig is a cluster with an outbox, a broker, a consumer, and at most one relay.
type rig struct {
	setup
	cluster   *patroni.Cluster
	bootstrap string
	broker    *kfake.Cluster
	consumer  *judge.Consumer
	relay     *proctest.Relay

	// discarded are the ids that a crashed primary had committed and not replicated.
	discarded map[string]bool
}

func newRig(t *testing.T, s setup) *rig {
	t.Helper()
	skipUnlessEnabled(t)
	t.Parallel()
	config := patroni.Config{FailoverSlots: s.slot == failoverSlot, Synchronous: s.sync}
	r := &rig{setup: s, cluster: patroni.Start(t, config), discarded: map[string]bool{}}
	topics := []string{load.Topic(aggregateType)}
	r.bootstrap, r.broker = kafkatest.NewFake(t, 3, topics)
	var err error
	r.consumer, err = judge.NewConsumer(judge.ConsumerConfig{Brokers: strings.Split(r.bootstrap, ","), Topics: topics})
	must(t, err)
	t.Cleanup(r.consumer.Close)
	return r
}

// install creates the outbox and the ledger, starts the relay, and configures Patroni.
func (r *rig) install(t *testing.T) {
	t.Helper()
	if !r.position {
		must(t, load.CreateTable(t.Context(), r.cluster.PrimaryDSN()))
	}
	r.setUp(t)
	r.cluster.Primary(t).Exec(t, ledgerSQL)
	if r.slot == ignoredSlot || r.slot == failoverSlot {
		r.cluster.Edit(t, patroni.Slots{Ignored: []patroni.Slot{logicalSlot}})
	}
	r.start(t)
	if r.slot == permanentSlot {
		r.cluster.Primary(t).AwaitTrue(t, "the relay has created its slot", slotWhere("active"))
		r.cluster.Edit(t, patroni.Slots{Permanent: map[string]patroni.Slot{slot: logicalSlot}})
	}
	r.write(t, 50)
	r.judge(t)
}

var logicalSlot = patroni.Slot{Type: "logical", Database: patroni.Database, Plugin: "pgoutput"}

// slotWhere is a query for whether the relay's slot exists and meets the condition.
func slotWhere(condition string) string {
	return "SELECT EXISTS (SELECT FROM pg_replication_slots WHERE slot_name = '" + slot + "' AND " + condition + ")"
}

// relayDSN lists both nodes.
func (r *rig) relayDSN() string {
	if r.ownRole {
		return strings.Replace(r.cluster.DSN(), "//postgres@", "//outbox_relay@", 1)
	}
	return r.cluster.DSN()
}

func (r *rig) args(extra ...string) []string {
	return slices.Concat([]string{"-database.url", r.relayDSN(), "-bootstrap.servers", r.bootstrap}, r.options, extra)
}

func (r *rig) setUp(t *testing.T) {
	t.Helper()
	config := procs.Config{Args: r.args("-setup")}
	if r.ownRole {
		config.Env = []string{"OUTBOX_RELAY_SETUP_URL=" + r.cluster.PrimaryDSN()}
	}
	proctest.Launch(t, config).MustEnd(t, 0)
}

func (r *rig) launch(t *testing.T, extra ...string) *proctest.Relay {
	t.Helper()
	return proctest.Launch(t, procs.Config{Args: r.args(extra...)})
}

func (r *rig) start(t *testing.T) {
	t.Helper()
	r.relay = r.launch(t).Listening(t)
	r.relay.AwaitReady(t)
}

// prune runs one pass that deletes whatever it can prove delivered. It may fail.
func (r *rig) prune(t *testing.T) {
	t.Helper()
	args := []string{"-database.url", r.cluster.DSN(), "-once", "-retention", "0s", "-confirm.timeout", "3s"}
	pruner := proctest.Launch(t, procs.Config{Path: proctest.Build(t, prunerPackage), Args: args})
	pruner.AwaitEnd(t, proctest.Patience)
}

func (r *rig) newLoad(rows int, perSecond float64) *load.Load {
	return load.New(load.Config{
		DSN: r.cluster.PrimaryDSN(), Writers: 2, MaxRows: 5, Keys: 20, AggregateTypes: []string{aggregateType},
		RollbackShare: 0.1, Rows: rows, RowsPerSecond: perSecond, DeleteRows: r.deletes,
	})
}

// write commits at least n events.
func (r *rig) write(t *testing.T, n int) {
	t.Helper()
	must(t, r.newLoad(n, 0).Run(wait.Context(t, proctest.Patience)))
}

// underLoad runs action while events are committed, also shortly before and after it.
func (r *rig) underLoad(t *testing.T, action func()) {
	t.Helper()
	writers := r.newLoad(0, 50)
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- writers.Run(ctx) }()
	defer func() {
		stop()
		if err := <-done; err != nil {
			t.Error(err)
		}
	}()
	must(t, writers.WaitRows(wait.Context(t, proctest.Patience), 20))
	action()
	must(t, writers.WaitRows(wait.Context(t, proctest.Patience), writers.Rows()+20))
}

func (r *rig) ledger(t *testing.T) []judge.Committed {
	t.Helper()
	rows, err := load.ReadCopy(wait.Context(t, proctest.Patience), r.cluster.PrimaryDSN(), "ledger")
	must(t, err)
	return rows
}

// judge demands every event of the ledger in Kafka, unchanged and in order for each key.
// Any other record must be one that a crashed primary took with it.
func (r *rig) judge(t *testing.T) {
	t.Helper()
	committed := r.ledger(t)
	ctx, cancel := context.WithCancel(wait.Context(t, proctest.Patience))
	defer cancel()
	go func() {
		select {
		case <-r.relay.Done():
			cancel()
		case <-ctx.Done():
		}
	}()
	if err := r.consumer.WaitFor(ctx, committed); err != nil {
		t.Fatalf("%d of %d events are missing: %v", len(r.consumer.Missing(committed)), len(committed), err)
	}
	must(t, r.consumer.ReadAll(ctx))
	records := slices.DeleteFunc(r.consumer.Records(), func(record judge.Record) bool { return r.discarded[record.ID] })
	report := judge.Judge(committed, records)
	must(t, report.AtLeastOnce())
	if stale := judge.StaleKeys(committed, records); len(stale) > 0 {
		t.Fatalf("keys that end on an old event: %v", stale)
	}
	r.relay.AwaitReady(t)
	t.Logf("%d events, %d duplicates", report.Committed, report.Repeats())
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
