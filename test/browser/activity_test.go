package browser_test

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/browser"
	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// slowly lets a relay send at most 1,000 events per second, so that backlogRows outlast ready.max-age.
var slowly = []string{"-max.queue.size=100", "-linger.ms=100", "-ready.max-age=1s"}

const backlogRows = 5000

// status is the part of /status that gives the account of an activity.
type status struct {
	NotReady string `json:"not_ready"`
	Summary  struct{ Tone, Title, Detail, Advice, Reason string }
	Activity struct{ Kind string }
	Progress struct {
		Events int
		Done   float64
	}
}

func statusOf(t *testing.T, relay *proctest.Relay) (s status) {
	t.Helper()
	must(t, json.Unmarshal([]byte(relay.Listening(t).Get(t, "/status")), &s))
	return s
}

// activity is what a relay must report until Kafka has all rows.
type activity struct {
	kind     string
	name     string // in the headline, and in /readyz
	complete string // the log's line for its end
	rows     int
}

// follow checks each status and the log, until enough returns true. It also does that once the log has the activity's end.
func (a activity) follow(t *testing.T, d *deployment.Deployment, relay *proctest.Relay, enough func(status) bool) {
	t.Helper()
	relay.Await(t, 0, "streaming")
	wait.Until(t, deployment.Timeout, a.name, func(ctx context.Context) error {
		s, complete := statusOf(t, relay), strings.Contains(relay.Stderr(), a.complete)
		written, err := d.Consumer.Written(ctx)
		must(t, err)
		switch {
		case written >= a.rows:
		case complete:
			t.Fatalf("the log says %q, but Kafka has %d of %d rows", a.complete, written, a.rows)
		case s.Activity.Kind != a.kind || !strings.Contains(strings.ToLower(s.Summary.Title+s.Summary.Detail), a.name):
			t.Fatalf("after %d rows, the status is %+v", written, s)
		case s.NotReady != "" && !strings.Contains(s.NotReady, a.name):
			t.Fatalf("/readyz says %q", s.NotReady)
		case s.Progress.Done > float64(written)/float64(a.rows)+0.1:
			t.Fatalf("the bar is at %.2f after %d of %d rows", s.Progress.Done, written, a.rows)
		}
		if complete || enough(s) {
			return nil
		}
		return fmt.Errorf("the status is %+v", s)
	})
}

// throughRestart follows an activity beyond ready.max-age, restarts the relay, and follows the new process to the end.
func (a activity) throughRestart(t *testing.T, d *deployment.Deployment, title string) {
	t.Helper()
	tab := browser.Open(t)
	relay := d.Relay(slowly...)
	watch(t, tab, relay)
	a.follow(t, d, relay, func(s status) bool { return s.Summary.Title == title && s.Progress.Done > 0 })
	awaitState(t, tab, title)
	tab.Await(t, `document.body.dataset.tone === "wait" && document.querySelector("#progress").checkVisibility()`)
	relay.Stop(t)
	if strings.Contains(relay.Stderr(), a.complete) {
		t.Fatal("the backlog was too short for a restart")
	}
	relay = d.Relay(slowly...)
	a.follow(t, d, relay, func(s status) bool { return s.Progress.Events > 0 })
	relay.Stop(t)
	relay = d.Relay()
	a.follow(t, d, relay, func(status) bool { return false })
}

// longBacklog would take the slow relay a minute, so no load on the machine lets it end before the test restarts the relay.
const longBacklog = 60_000

func TestSnapshotIsNamedUntilKafkaHasItsLastRow(t *testing.T) {
	t.Parallel()
	d := deployment.Recommended(t, deployment.Config{FakeKafka: true, Options: []string{"snapshot.mode=initial"}})
	insert(d, d.AggregateType("public"), longBacklog)
	snapshot := activity{kind: "snapshot", name: "relaying a snapshot", complete: "snapshot complete", rows: longBacklog}
	snapshot.throughRestart(t, d, "Relaying a snapshot, with high lag.")
}

func TestRecoveryIsNamedUntilKafkaHasItsLastRow(t *testing.T) {
	t.Parallel()
	d := deployment.Recommended(t, deployment.Config{FakeKafka: true})
	loseSlotWithBacklog(t, d, longBacklog)
	recovery := activity{kind: "recovery", name: "recovering the slot", complete: "slot recovery complete", rows: longBacklog}
	recovery.throughRestart(t, d, "Recovering the slot, with high lag.")
}

func loseSlotWithBacklog(t *testing.T, d *deployment.Deployment, rows int) {
	t.Helper()
	relay := d.Relay()
	relay.AwaitSlot(t)
	relay.Stop(t)
	d.DropSlot()
	insert(d, d.AggregateType("public"), rows)
}

// No switch to replication marks the end of this recovery.
func TestRecoveryOfARelayThatIsAskedToPoll(t *testing.T) {
	t.Parallel()
	d := deployment.Recommended(t, deployment.Config{FakeKafka: true})
	loseSlotWithBacklog(t, d, backlogRows)
	recovery := activity{kind: "recovery", name: "recovering the slot", complete: "slot recovery complete", rows: backlogRows}
	recovery.follow(t, d, d.Relay(append(slowly, "-mode=polling", "-slot.recover")...), func(status) bool { return false })
}

func TestSnapshotOfTwoTablesIsCompleteOnlyWithBoth(t *testing.T) {
	t.Parallel()
	d := deployment.Recommended(t, deployment.Config{FakeKafka: true, Schemas: []string{"empty", "public"}, Options: []string{"snapshot.mode=initial", "mode=polling"}})
	insert(d, d.AggregateType("public"), backlogRows)
	snapshot := activity{kind: "snapshot", name: "relaying a snapshot", complete: "snapshot complete", rows: backlogRows}
	snapshot.follow(t, d, d.Relay(slowly...), func(status) bool { return false })
}

func TestSnapshotOfATableWithoutStatisticsHasNoBar(t *testing.T) {
	t.Parallel()
	d := deployment.BeforeSetup(t, deployment.Config{
		FakeKafka: true,
		Table:     `CREATE TABLE outbox (` + deployment.Columns + `, PRIMARY KEY (id)) WITH (autovacuum_enabled = false)`,
		Options:   []string{"snapshot.mode=initial", "slot.recover=false"},
	})
	insert(d, d.AggregateType("public"), longBacklog)
	d.SetUp()
	relay := d.Relay(slowly...)
	wait.Until(t, deployment.Timeout, "the snapshot has progress", func(context.Context) error {
		if s := statusOf(t, relay); s.Progress.Events == 0 {
			return fmt.Errorf("the status is %+v", s)
		} else if s.Progress.Done != 0 || s.Activity.Kind != "snapshot" {
			t.Errorf("the status is %+v", s)
		}
		return nil
	})
}

func TestFirstStartNamesTheSettingThatItWaitsFor(t *testing.T) {
	t.Parallel()
	tab := browser.Open(t)
	d := deployment.Recommended(t, deployment.Config{FakeKafka: true})
	insert(d, d.AggregateType("public"), longBacklog)
	setting := func(change string) {
		d.Exec(`ALTER SYSTEM ` + change)
		d.Exec(`SELECT pg_reload_conf()`)
	}
	setting(`SET synchronous_standby_names = '*'`)
	d.Await(`SELECT current_setting('synchronous_standby_names') = '*'`)
	relay := d.Relay(slowly...)
	watch(t, tab, relay)
	awaitState(t, tab, "Waiting for a standby server.")
	requireProbe(t, tab, relay, "/readyz", "synchronous_standby_names = '*'")
	tab.AwaitText(t, "#detail", "catching up at the first start")

	// A session's timeout is only an effect of the setting.
	wait.Until(t, deployment.Timeout, "a session has failed", func(context.Context) error {
		failed := strings.Contains(relay.Stderr(), "retrying")
		if s := statusOf(t, relay); s.Summary.Title != "Waiting for a standby server." {
			t.Fatalf("the status is %+v", s)
		} else if !failed {
			return fmt.Errorf("the status is %+v", s)
		}
		return nil
	})

	setting(`RESET synchronous_standby_names`)
	firstStart := activity{kind: "first_start", name: "catching up at the first start", complete: "mode changed", rows: longBacklog}
	const title = "Catching up at the first start, with high lag."
	firstStart.follow(t, d, relay, func(s status) bool { return s.Summary.Title == title })
	awaitState(t, tab, title)
}

func TestJoiningTableIsNamed(t *testing.T) {
	t.Parallel()
	tab := browser.Open(t)
	d := deployment.BeforeSetup(t, deployment.Config{
		FakeKafka: true,
		Table:     `CREATE TABLE outbox (` + deployment.Columns + `, PRIMARY KEY (id))`,
		Schemas:   []string{"public", "late"},
		Options:   []string{"slot.recover=false"},
	})
	const onlyFirst = "-table.include.list=public.outbox"
	d.SetUp(onlyFirst)
	relay := d.Relay(onlyFirst)
	relay.AwaitSlot(t)
	relay.Stop(t)
	d.Exec(`INSERT INTO late.outbox SELECT gen_random_uuid(), $1, 'k', 'Placed', '{}' FROM generate_series(1, $2::int)`, d.AggregateType("late"), longBacklog)
	d.Exec(`GRANT USAGE ON SCHEMA late TO outbox_relay; GRANT SELECT ON late.outbox TO outbox_relay; ALTER PUBLICATION outbox_relay ADD TABLE late.outbox`)

	relay = d.Relay()
	watch(t, tab, relay)
	awaitState(t, tab, "Waiting for a choice about existing rows.")
	requireProbe(t, tab, relay, "/readyz", "existing rows of late.outbox")
	relay.Kill(t)

	relay = d.Relay(append(slowly, "-snapshot.mode=initial")...)
	watch(t, tab, relay)
	awaitState(t, tab, "Relaying a snapshot.")
	tab.AwaitText(t, "#detail", "A table with existing rows has been added.")
}
