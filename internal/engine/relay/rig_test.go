package relay_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/rs/zerolog"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outbox-relay/outbox-relay/internal/engine/health"
	"github.com/outbox-relay/outbox-relay/internal/engine/queue"
	"github.com/outbox-relay/outbox-relay/internal/engine/relay"
	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/replication"
	"github.com/outbox-relay/outbox-relay/replication/start"
	"github.com/outbox-relay/outbox-relay/router"
	"github.com/outbox-relay/outbox-relay/router/kafka"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

// deadline bounds every wait of these tests.
const deadline = 60 * time.Second

// rig is a real database and a broker in this process, with one topic of one
// partition, and the settings of relays between them.
type rig struct {
	db      *pgtest.DB
	topic   string
	brokers []string
	cluster *kfake.Cluster

	router      router.Options
	replication start.Config
	relay       relay.Config // what a test sets beyond that
	kafka       kafka.Config // likewise
}

const outboxTable = `CREATE TABLE outbox (
	id uuid PRIMARY KEY, aggregatetype varchar(255) NOT NULL, aggregateid varchar(255) NOT NULL, type varchar(255) NOT NULL, payload jsonb)`

func newRig(t *testing.T, ddl ...string) *rig {
	t.Helper()
	r := &rig{db: pgtest.NewDB(t), topic: "events", router: router.DefaultOptions()}
	for _, sql := range ddl {
		r.db.Exec(t, sql)
	}
	bootstrap, cluster := kafkatest.NewFake(t, 1, []string{r.topic})
	r.brokers, r.cluster = strings.Split(bootstrap, ","), cluster
	r.router.RouteTopicReplacement, r.router.TopicPrefix = r.topic, "srv"
	r.replication.Config = replication.Config{
		Connect:         func() (*pgx.ConnConfig, error) { return pgx.ParseConfig(r.db.DSN) },
		ApplicationName: "relay under test", Slot: r.db.Name, Publication: "outbox",
		Tables: dbstate.Filter{IncludeTables: list(t, "public.outbox")},
	}
	return r
}

func list(t *testing.T, text string) dbstate.List {
	t.Helper()
	l, err := dbstate.ParseList(text)
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// running is a relay that has been started.
type running struct {
	*relay.Relay
	cancel context.CancelFunc
	done   chan error
	log    *logs
	reg    *prometheus.Registry
}

// start runs a relay. It is stopped when the test ends, if not before.
func (r *rig) start(t *testing.T) *running {
	t.Helper()
	run := &running{done: make(chan error, 1), log: new(logs), reg: prometheus.NewRegistry()}
	log := zerolog.New(run.log)
	route, err := router.New(r.router)
	if err != nil {
		t.Fatal(err)
	}
	config := r.relay
	config.Metrics = health.NewMetrics(run.reg, r.replication.Slot, health.DefaultMaxTopics)
	settings := r.kafka
	settings.BootstrapServers = r.brokers
	producer, err := kafka.New(settings, log, config.Metrics)
	if err != nil {
		t.Fatal(err)
	}
	config.Replication, config.Router, config.Producer, config.Log = r.replication, route, producer, log
	config.Limits = queue.Limits{Records: 1024, Bytes: 8 << 20}
	config.Mode = progress.Streams
	config.Polling = &progress.Config{Name: r.replication.Slot, Progress: progress.DefaultProgress, Dial: config.Replication.Dial, Tables: &config.Replication.Tables}
	config.ReadyMaxAge = time.Minute
	if config.ShutdownTimeout == 0 {
		config.ShutdownTimeout = 20 * time.Second
	}
	if config.Unavailable == nil {
		config.Unavailable = []byte("__debezium_unavailable_value")
	}
	run.Relay = relay.New(config)
	ctx, cancel := context.WithCancel(context.Background())
	run.cancel = cancel
	go func() {
		defer producer.Close()
		run.done <- run.Relay.Run(ctx)
		close(run.done)
	}()
	t.Cleanup(func() {
		cancel()
		for range run.done {
		}
		if t.Failed() {
			t.Logf("log of the relay:\n%s", run.log)
		}
	})
	return run
}

// stop ends the relay in good order.
func (r *running) stop(t *testing.T) {
	t.Helper()
	r.cancel()
	if err := r.wait(t); err != nil {
		t.Errorf("stop: %v", err)
	}
}

// wait returns what the relay ended with.
func (r *running) wait(t *testing.T) error {
	t.Helper()
	select {
	case err := <-r.done:
		return err
	case <-time.After(deadline):
		t.Fatal("the relay does not end")
		return nil
	}
}

// streaming waits until the relay streams.
func (r *running) streaming(t *testing.T) {
	t.Helper()
	r.log.await(t, `"message":"streaming"`)
}

// count is the value of a counter, all labels together; 0 if it has no series yet.
func (r *running) count(t *testing.T, name string) (total float64) {
	t.Helper()
	families, err := r.reg.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range families {
		for _, m := range f.GetMetric() {
			if f.GetName() == name {
				total += m.GetCounter().GetValue()
			}
		}
	}
	return total
}

// until waits for what must come true.
func until(t *testing.T, what string, is func() bool) {
	t.Helper()
	ticker := time.NewTicker(10 * time.Millisecond)
	defer ticker.Stop()
	timeout := time.After(deadline)
	for !is() {
		select {
		case <-ticker.C:
		case <-timeout:
			t.Fatalf("it does not come true that %s", what)
		}
	}
}

// reach waits until a counter has a value.
func (r *running) reach(t *testing.T, name string, value float64) {
	t.Helper()
	until(t, fmt.Sprintf("%s is %v", name, value), func() bool { return r.count(t, name) >= value })
}

// status waits until what the relay tells about itself is as it should be.
func (r *running) status(t *testing.T, what string, is func(health.Status) bool) (s health.Status) {
	t.Helper()
	until(t, what, func() bool {
		s = r.Status()
		return is(s)
	})
	return s
}

// logs keeps what is logged.
type logs struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *logs) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *logs) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

// await waits until a text was logged.
func (l *logs) await(t *testing.T, text string) {
	t.Helper()
	until(t, "there is a line with "+text, func() bool { return strings.Contains(l.String(), text) })
}

// records returns the first n records of a topic.
func (r *rig) records(t *testing.T, topic string, n int) []*kgo.Record {
	t.Helper()
	return kafkatest.Read(t, r.brokers, kafkatest.Count(n), topic)[:n]
}

// held is how many records the one partition of a topic holds.
func (r *rig) held(topic string) int {
	if info := r.cluster.PartitionInfo(topic, 0); info != nil {
		return int(info.HighWatermark)
	}
	return 0
}

// text shows a record as key, value and headers.
func text(rec *kgo.Record) string {
	var b strings.Builder
	show := func(p []byte) string {
		if p == nil {
			return "null"
		}
		return string(p)
	}
	b.WriteString(show(rec.Key) + " " + show(rec.Value))
	for _, h := range rec.Headers {
		b.WriteString(" " + h.Key + "=" + show(h.Value))
	}
	return b.String()
}

func wantTexts(t *testing.T, records []*kgo.Record, want ...string) {
	t.Helper()
	for i, rec := range records {
		if got := text(rec); i < len(want) && got != want[i] {
			t.Errorf("record %d is\n%s\nwant\n%s", i, got, want[i])
		}
	}
	if len(records) != len(want) {
		t.Errorf("%d records, want %d", len(records), len(want))
	}
}

// insert adds rows to a table with the reference columns, each in a transaction:
// id and key are made of the number.
func (r *rig) insert(t *testing.T, table string, numbers ...int) {
	t.Helper()
	for _, n := range numbers {
		r.db.Exec(t, `INSERT INTO `+table+` (id, aggregatetype, aggregateid, type, payload) VALUES ($1, 'all', 'k', 'T', '{}')`, rowID(n))
	}
}

func rowID(n int) string {
	const digits = "0123456789abcdef"
	id := []byte("a0000000-0000-4000-8000-000000000000")
	for i := len(id) - 1; n > 0; i-- {
		id[i] = digits[n%16]
		n /= 16
	}
	return string(id)
}

func wantProblem(t *testing.T, err error, class errclass.Class, text string) {
	t.Helper()
	var problem *errclass.Problem
	if !errors.As(err, &problem) || problem.Class != class || !strings.Contains(err.Error(), text) {
		t.Errorf("got %v, want class %d and %q", err, class, text)
	}
}
