package exactlyonce_test

import (
	"context"
	"crypto/rand"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/outbox-relay/outbox-relay/test/harness/judge"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkaserver"
	"github.com/outbox-relay/outbox-relay/test/harness/load"
	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

const (
	replication = "replication"
	polling     = "polling"

	withoutTransactions = "-transactional.id="
	acquiredMessage     = "acquired the transactional id"

	commitsMetric      = "kafka_commits_total"
	abortsMetric       = "kafka_aborts_total"
	fencedMetric       = "kafka_fenced_total"
	deduplicatedMetric = "deduplicated_events_total"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func inBothModes(t *testing.T, test func(t *testing.T, mode string)) {
	t.Parallel()
	for _, mode := range []string{replication, polling} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			test(t, mode)
		})
	}
}

// setup chooses a rig's mode and servers. By default, it uses replication, the shared servers, and the outbox
// that -setup creates, which has slot recovery.
type setup struct {
	mode string
	// manual starts from Debezium's table instead: without slot recovery, or with the SQL of -print-ddl for polling.
	manual  bool
	server  *pgserver.Server
	cluster *kafkaserver.Cluster
}

// rig is one deployment: an outbox, a topic and a consumer of that topic.
type rig struct {
	setup
	name        string // of the slot, the aggregate type, the client and the transactional id
	db          *pgtest.DB
	interceptor *interceptor // nil with a cluster of the test's own
	program     string       // empty for the suite's default
	args        []string
	consumer    *judge.Consumer

	version   int               // of the last inserted event
	abandoned []judge.Committed // delivered events that a restore has removed from the table
}

func newRig(t *testing.T, s setup) *rig {
	t.Helper()
	r := &rig{setup: s, name: "eos" + strings.ToLower(rand.Text()[:12])}
	if r.server == nil {
		r.server = pgtest.Shared(t)
	}
	var bootstrap string
	if r.cluster == nil {
		b := sharedBroker.Get(t)
		r.cluster, r.interceptor, bootstrap = b.Cluster, b.interceptor, b.interceptor.addr()
	} else {
		bootstrap = r.cluster.Bootstrap()
	}
	r.db = pgtest.CreateDB(t, r.server)
	r.args = []string{"-database.url", r.db.DSN, "-slot.name", r.name, "-bootstrap.servers", bootstrap,
		"-client.id", r.name, "-transactional.id", r.name, "-lease.duration=2s"}
	if r.mode == polling {
		r.args = append(r.args, "-mode=polling")
	}
	r.prepareDatabase(t)
	r.createTopic(t, r.topic())
	r.consumer = r.consume(t, r.topic())
	return r
}

func (r *rig) topic() string    { return load.Topic(r.name) }
func (r *rig) receipts() string { return r.name + ".receipts" }

func (r *rig) prepareDatabase(t *testing.T) {
	t.Helper()
	if !r.manual {
		config := procs.Config{Path: proctest.Build(t, procs.RelayPackage), Args: append([]string{"-setup"}, r.args...)}
		proctest.Launch(t, config).MustEnd(t, 0)
		if r.mode != polling {
			r.completeFirstStart(t, config.Path)
		}
		return
	}
	must(t, load.CreateTable(wait.Context(t, waitTimeout), r.db.DSN))
	if r.mode == polling {
		r.applyDDL(t)
		return
	}
	proctest.SetUp(t, r.args...)
}

// completeFirstStart lets a relay create the slot. It polls meanwhile, which a test of replication must not depend on.
func (r *rig) completeFirstStart(t *testing.T, program string) {
	t.Helper()
	p := proctest.Launch(t, procs.Config{Path: program, Args: slices.Concat(r.args, []string{withoutTransactions})})
	p.Await(t, p.Await(t, 0, "mode changed").N, "streaming")
	p.Stop(t)
}

func (r *rig) applyDDL(t *testing.T, args ...string) {
	t.Helper()
	must(t, procs.SetUpPolling(wait.Context(t, waitTimeout), proctest.Build(t, procs.RelayPackage), r.db.DSN, r.name, args...))
}

func (r *rig) createTopic(t *testing.T, name string) {
	t.Helper()
	const partitions = 3
	must(t, r.cluster.CreateTopic(wait.Context(t, waitTimeout), name, partitions, int16(len(r.cluster.Addrs())), nil))
}

func (r *rig) consume(t *testing.T, topic string) *judge.Consumer {
	t.Helper()
	consumer, err := judge.NewConsumer(judge.ConsumerConfig{Brokers: r.cluster.Addrs(), Topics: []string{topic}})
	must(t, err)
	t.Cleanup(consumer.Close)
	return consumer
}

// launch starts a relay without waiting. Extra arguments override the rig's.
func (r *rig) launch(t *testing.T, extra ...string) *proctest.Relay {
	t.Helper()
	return proctest.Launch(t, procs.Config{Path: r.program, Args: slices.Concat(r.args, extra)})
}

// start returns a relay that leads and owns the transactional id.
func (r *rig) start(t *testing.T, extra ...string) *proctest.Relay {
	t.Helper()
	p := r.launch(t, extra...).Streaming(t)
	if !slices.Contains(extra, withoutTransactions) {
		p.Await(t, 0, acquiredMessage)
	}
	return p
}

func (r *rig) hold(key kmsg.Key, skip int) *trap { return r.interceptor.hold(r.name, key, skip) }

// insertSQL returns a statement that inserts events for five keys.
func (r *rig) insertSQL(events int) string {
	r.version += events
	return fmt.Sprintf(`INSERT INTO outbox (id, aggregatetype, aggregateid, type, payload)
		SELECT gen_random_uuid(), '%s', 'key' || v %% 5, 'Changed', jsonb_build_object('version', v) FROM generate_series(%d, %d) v`,
		r.name, r.version-events+1, r.version)
}

// insert commits one transaction.
func (r *rig) insert(t *testing.T, events int) {
	t.Helper()
	r.db.Exec(t, r.insertSQL(events))
}

// write runs concurrent writers until the returned function is called.
func (r *rig) write(t *testing.T) (stop func()) {
	t.Helper()
	writers := load.New(load.Config{DSN: r.db.DSN, AggregateTypes: []string{r.name}, Keys: 20, MaxRows: 5,
		RowsPerSecond: 300, RollbackShare: 0.1, SavepointShare: 0.1, Seed: 1})
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- writers.Run(ctx) }()
	return func() {
		t.Helper()
		cancel()
		must(t, <-done)
	}
}

// awaitFlow waits until the consumer has seen more events.
func (r *rig) awaitFlow(t *testing.T) {
	t.Helper()
	const more = 30
	_, seen := r.consumer.Count()
	must(t, r.consumer.WaitIDs(wait.Context(t, waitTimeout), seen+more))
}

func (r *rig) committed(t *testing.T) []judge.Committed {
	t.Helper()
	rows, err := load.ReadTable(wait.Context(t, waitTimeout), r.db.DSN)
	must(t, err)
	return append(rows, r.abandoned...)
}

func (r *rig) awaitDelivery(t *testing.T) {
	t.Helper()
	must(t, r.consumer.WaitFor(wait.Context(t, waitTimeout), r.committed(t)))
}

// crashAfterCommit inserts events, and kills the relay when Kafka has committed them and before it knows.
func (r *rig) crashAfterCommit(t *testing.T, p *proctest.Relay, events int) {
	t.Helper()
	commit := r.hold(kmsg.EndTxn, 0)
	r.insert(t, events)
	held := commit.await(t)
	p.Kill(t)
	held.deliver(t)
}

// finish sends one more event, which follows any replay, stops the relay and judges the topic.
func (r *rig) finish(t *testing.T, p *proctest.Relay) judge.Report {
	t.Helper()
	r.insert(t, 1)
	r.awaitDelivery(t)
	p.Stop(t)
	return r.judge(t, r.committed(t))
}

func (r *rig) judge(t *testing.T, rows []judge.Committed) judge.Report {
	t.Helper()
	must(t, r.consumer.ReadAll(wait.Context(t, waitTimeout)))
	report := judge.Judge(rows, r.consumer.Records())
	t.Log(report)
	return report
}

func (r *rig) requireExactlyOnce(t *testing.T, p *proctest.Relay) {
	t.Helper()
	must(t, r.finish(t, p).ExactlyOnce())
}

// awaitMetric waits until a series of the relay has at least the given value.
func awaitMetric(t *testing.T, p *proctest.Relay, name string, atLeast float64) {
	t.Helper()
	wait.Until(t, waitTimeout, name, func(context.Context) error {
		if value := metric(t, p, name); value < atLeast {
			return fmt.Errorf("it is %v, want at least %v", value, atLeast)
		}
		return nil
	})
}

// metric sums the series of a name.
func metric(t *testing.T, p *proctest.Relay, name string) (sum float64) {
	t.Helper()
	series := regexp.MustCompile(`(?m)^outbox_relay_` + name + `\{.*\} (\S+)$`)
	for _, match := range series.FindAllStringSubmatch(p.Get(t, "/metrics"), -1) {
		value, err := strconv.ParseFloat(match[1], 64)
		must(t, err)
		sum += value
	}
	return sum
}

func awaitLog(t *testing.T, p *proctest.Relay, text string) {
	t.Helper()
	_, err := p.WaitLog(wait.Context(t, waitTimeout), 0, procs.Contains(text))
	must(t, err)
}
