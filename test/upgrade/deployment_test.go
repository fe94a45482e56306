package upgrade_test

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/outbox-relay/outbox-relay/test/harness/judge"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
	"github.com/outbox-relay/outbox-relay/test/harness/load"
	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/release"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// programs holds the paths of one version's binaries.
type programs struct{ relay, pruner string }

func released(t *testing.T, version release.Version) programs {
	t.Helper()
	return programs{relay: release.Relay(t, version), pruner: release.Pruner(t, version)}
}

func current(t *testing.T) programs {
	t.Helper()
	return programs{relay: proctest.Build(t, procs.RelayPackage), pruner: proctest.Build(t, modulePrefix+"cmd/outbox-pruner")}
}

func forEachReleaseSince(t *testing.T, oldest release.Version, test func(*testing.T, release.Version)) {
	forEachReleaseBetween(t, oldest, release.Previous, test)
}

// forEachReleaseBetween is for a scenario to which the later releases add nothing. The test says why.
func forEachReleaseBetween(t *testing.T, oldest, newest release.Version, test func(*testing.T, release.Version)) {
	for _, version := range release.All[slices.Index(release.All, oldest) : slices.Index(release.All, newest)+1] {
		t.Run(string(version), func(t *testing.T) {
			t.Parallel()
			test(t, version)
		})
	}
}

const (
	eventTopic      = "outbox.event.order"
	deadLetterTopic = "dead-letters"
	heartbeatTopic  = "__debezium-heartbeat.shop"
)

// deployment is a database with an outbox table, and a broker whose outages the test controls.
type deployment struct {
	*pgtest.DB
	slot       string
	committed  string // the table that has every committed event
	bootstrap  string
	cluster    *kfake.Cluster
	brokerDown atomic.Bool
}

// rowFilterMajor is the first version of PostgreSQL on which shards could run.
const rowFilterMajor = 15

func newDeployment(t *testing.T) *deployment {
	t.Helper()
	return newDeploymentOn(t, pgtest.SharedSince(t, rowFilterMajor))
}

func newDeploymentOn(t *testing.T, server *pgserver.Server) *deployment {
	t.Helper()
	d := &deployment{DB: pgtest.CreateDB(t, server), slot: "relay_" + strings.ToLower(rand.Text()[:12])}
	d.committed = "outbox"
	if err := load.CreateTable(t.Context(), d.DSN); err != nil {
		t.Fatal(err)
	}
	d.bootstrap, d.cluster = kafkatest.NewFake(t, 3, []string{eventTopic, deadLetterTopic, heartbeatTopic})
	d.cluster.Control(func(kmsg.Request) (kmsg.Response, error, bool) {
		d.cluster.KeepControl()
		if d.brokerDown.Load() {
			return nil, errors.New("broker is down"), true
		}
		return nil, nil, false
	})
	return d
}

func (d *deployment) relay(t *testing.T, version programs, args ...string) *proctest.Relay {
	t.Helper()
	common := []string{"-database.url", d.DSN, "-slot.name", d.slot, "-bootstrap.servers", d.bootstrap}
	return proctest.Launch(t, procs.Config{Path: version.relay, Args: append(common, args...)})
}

// setUpStreaming runs the setup without slot recovery, so that the first start streams at once.
func (d *deployment) setUpStreaming(t *testing.T, version programs) {
	t.Helper()
	d.relay(t, version, "-setup", "-slot.recover=false").MustEnd(t, 0)
}

// takeSetupStep follows the changelog for a deployment that has never run the setup.
func (d *deployment) takeSetupStep(t *testing.T, args ...string) {
	t.Helper()
	d.relay(t, current(t), append(args, "-check")...).MustEnd(t, exitConfiguration, "cannot record the position", "-setup")
	d.relay(t, current(t), append(args, "-setup")...).MustEnd(t, 0)
}

func (d *deployment) setUpPolling(t *testing.T, version programs) {
	t.Helper()
	if err := procs.SetUpPolling(t.Context(), version.relay, d.DSN, d.slot); err != nil {
		t.Fatal(err)
	}
}

func (d *deployment) setUpRecovery(t *testing.T, version programs) {
	t.Helper()
	if err := procs.SetUpPolling(t.Context(), version.relay, d.DSN, d.slot, "-mode=replication", "-slot.recover"); err != nil {
		t.Fatal(err)
	}
}

// keepLedger copies every new event to another table, so that delivery can be judged after rows were pruned.
func (d *deployment) keepLedger(t *testing.T) {
	t.Helper()
	d.Exec(t, `CREATE TABLE ledger (LIKE outbox);
		CREATE FUNCTION copy_to_ledger() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
			INSERT INTO ledger VALUES (NEW.id, NEW.aggregatetype, NEW.aggregateid, NEW.type, NEW.payload); RETURN NULL; END $$;
		CREATE TRIGGER ledger AFTER INSERT ON outbox FOR EACH ROW EXECUTE FUNCTION copy_to_ledger()`)
	d.committed = "ledger"
}

func (d *deployment) slots(t *testing.T) []string {
	t.Helper()
	return pgtest.Lines(t, d.DB, `SELECT slot_name::text FROM pg_replication_slots WHERE database = current_database() ORDER BY 1`)
}

func (d *deployment) awaitTrue(t *testing.T, condition string) {
	t.Helper()
	conn := d.Connect(t)
	wait.Until(t, proctest.Patience, condition, func(ctx context.Context) error {
		return conn.QueryRow(ctx, "SELECT 1 WHERE "+condition).Scan(nil)
	})
}

// stop shuts down all running relays and waits until the server has released their slots.
func (d *deployment) stop(t *testing.T, relays ...*proctest.Relay) {
	t.Helper()
	for _, relay := range relays {
		relay.Stop(t)
	}
	d.awaitTrue(t, `NOT EXISTS (SELECT FROM pg_replication_slots WHERE database = current_database() AND active)`)
}

// followAdvice runs -check and executes the SQL of the error that contains the text.
func (d *deployment) followAdvice(t *testing.T, exitCode int, text string, args ...string) {
	t.Helper()
	check := d.relay(t, current(t), append(args, "-check", "-check.format=json")...)
	check.MustEnd(t, exitCode, text)
	var report struct {
		Checks []struct{ Message, Repair string }
	}
	if err := json.Unmarshal([]byte(check.Stdout()), &report); err != nil {
		t.Fatal(err)
	}
	for _, finding := range report.Checks {
		if strings.Contains(finding.Message, text) {
			conn := d.Connect(t)
			statements := strings.Split(finding.Repair, ";")
			if strings.Contains(finding.Repair, "DO $") {
				statements = []string{finding.Repair}
			}
			for _, statement := range statements {
				if _, err := conn.Exec(t.Context(), statement); err != nil {
					t.Fatalf("%s: %v", statement, err)
				}
			}
		}
	}
}

// writers commit events in the background, on few keys so that reordering shows.
type writers struct {
	load *load.Load
	stop func()
}

func (d *deployment) startWriters(t *testing.T) writers {
	t.Helper()
	w := writers{load: load.New(load.Config{DSN: d.DSN, Writers: 2, MaxRows: 3, Keys: 20, AggregateTypes: []string{"order"}, RowsPerSecond: 200, Seed: 1})}
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		if err := w.load.Run(ctx); err != nil {
			t.Error(err)
		}
	})
	w.stop = func() {
		cancel()
		running.Wait()
	}
	t.Cleanup(w.stop)
	w.awaitMore(t)
	return w
}

func (w writers) awaitMore(t *testing.T) {
	t.Helper()
	if err := w.load.WaitRows(wait.Context(t, proctest.Patience), w.load.Rows()+40); err != nil {
		t.Fatal(err)
	}
}

// writeEvents commits a few dozen events.
func (d *deployment) writeEvents(t *testing.T) {
	t.Helper()
	d.startWriters(t).stop()
}

// requireDelivered waits until every row of the outbox is in Kafka, and checks the order per key.
func (d *deployment) requireDelivered(t *testing.T) judge.Report {
	t.Helper()
	ctx := wait.Context(t, proctest.Patience)
	rows, err := load.ReadCopy(ctx, d.DSN, d.committed)
	if err != nil || len(rows) == 0 {
		t.Fatalf("read the outbox: %d rows, %v", len(rows), err)
	}
	consumer, err := judge.NewConsumer(judge.ConsumerConfig{Brokers: []string{d.bootstrap}, Topics: []string{eventTopic}})
	if err != nil {
		t.Fatal(err)
	}
	defer consumer.Close()
	err = errors.Join(consumer.WaitFor(ctx, rows), consumer.ReadAll(ctx))
	report := judge.Judge(rows, consumer.Records())
	if err := errors.Join(err, report.AtLeastOnce()); err != nil {
		t.Fatal(err)
	}
	return report
}

func (d *deployment) requireDeliveredOnce(t *testing.T) {
	t.Helper()
	if err := d.requireDelivered(t).ExactlyOnce(); err != nil {
		t.Fatal(err)
	}
}

func (d *deployment) requireSlots(t *testing.T, want ...string) {
	t.Helper()
	if got := d.slots(t); !slices.Equal(got, want) {
		t.Fatalf("slots = %q, want %q", got, want)
	}
}

const currentSource = "../.."

// forReleaseAndCurrent runs a test with the deployment files and programs of a release, and with the current ones.
func forReleaseAndCurrent(t *testing.T, name string, version release.Version, test func(t *testing.T, source string, version programs)) {
	t.Run(name+"/"+string(version), func(t *testing.T) {
		t.Parallel()
		test(t, release.Source(t, version), released(t, version))
	})
	t.Run(name+"/current", func(t *testing.T) {
		t.Parallel()
		test(t, currentSource, current(t))
	})
}

func forPreviousAndCurrent(t *testing.T, name string, test func(t *testing.T, source string, version programs)) {
	forReleaseAndCurrent(t, name, release.Previous, test)
}
