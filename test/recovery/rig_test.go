package recovery_test

import (
	"context"
	"fmt"
	"regexp"
	"strconv"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

const (
	oldestMajor = 14
	newestMajor = pgtest.NewestMajor

	exitConfig   = 2
	exitOperator = 3

	startedMessage = "slot recovery started"
)

// onBothVersions runs a test on the oldest and the newest supported PostgreSQL.
func onBothVersions(t *testing.T, test func(*testing.T, pgserver.Config)) {
	t.Parallel()
	for _, major := range []int{oldestMajor, newestMajor} {
		t.Run(fmt.Sprint("PostgreSQL ", major), func(t *testing.T) {
			t.Parallel()
			test(t, pgserver.Config{Major: major})
		})
	}
}

// rig is a deployment with slot recovery and its current relay.
type rig struct {
	*deployment.Deployment
	t     *testing.T
	relay *proctest.Relay
}

// setUp runs -setup and starts nothing.
func setUp(t *testing.T, config deployment.Config) *rig {
	t.Helper()
	if config.Table != "" { // it lacks the position column
		config.Options = append(config.Options, "slot.recover=true")
	}
	return &rig{Deployment: deployment.Recommended(t, config), t: t}
}

// setUpByScript applies the SQL of -print-ddl instead, as installations older than -setup did.
func setUpByScript(t *testing.T, config deployment.Config) *rig {
	t.Helper()
	config.Options = append(config.Options, "slot.recover=true")
	r := &rig{Deployment: deployment.New(t, config), t: t}
	r.ApplyDDL()
	return r
}

// start returns a rig whose relay streams under write load and has a checkpoint.
func start(t *testing.T, config deployment.Config) *rig {
	t.Helper()
	r := setUp(t, config)
	r.begin()
	return r
}

func (r *rig) begin() {
	r.t.Helper()
	r.restart()
	r.awaitCheckpoint() // the pruner has no proof for earlier rows
	r.StartWriting()
	r.awaitCheckpoint()
}

func (r *rig) restart() {
	r.t.Helper()
	r.relay = r.Relay().Listening(r.t)
}

// awaitCheckpoint waits until a streaming relay's checkpoint covers the events committed so far.
func (r *rig) awaitCheckpoint() {
	r.t.Helper()
	highest := deployment.Query[int64](r.Deployment, `SELECT coalesce(max(position), 0) FROM outbox`)
	r.Await(`SELECT bool_and(mode = 'replication' AND NOT fresh AND slot_seen IS NOT NULL AND (outbox <> 'outbox'::regclass OR done >= $1))
		FROM outbox_relay`, highest)
}

// survive causes a fault, and requires the running relay to recover and return to the WAL.
func (r *rig) survive(cause string, fault func()) {
	r.t.Helper()
	mark := r.relay.Mark()
	fault()
	started := r.awaitLog(mark, startedMessage)
	if got, _ := procs.LineField(started.Text, "cause"); got != cause {
		r.t.Errorf("the cause is %s, want %s", got, cause)
	}
	r.awaitLog(started.N, "slot recovery complete")
	r.AwaitWrites()
	r.awaitCheckpoint()
	r.relay.AwaitReady(r.t)
	r.awaitMetric("slot_recoverable", func(v float64) bool { return v == 1 })
}

// reconnect ends the relay's connections, and waits until it streams again.
func (r *rig) reconnect() {
	r.t.Helper()
	mark := r.relay.Mark()
	r.Outage(func() {})
	r.relay.Await(r.t, mark, "streaming")
}

// dropSlotInOutage drops the slot while it holds undelivered events.
func (r *rig) dropSlotInOutage() { r.Outage(r.DropSlot) }

func (r *rig) awaitLog(mark int, text string) procs.Line {
	r.t.Helper()
	line, err := r.relay.WaitLog(r.Context(), mark, procs.Contains(text))
	if err != nil {
		r.t.Fatalf("wait for %q: %v", text, err)
	}
	return line
}

func (r *rig) awaitMetric(name string, wanted func(float64) bool) {
	r.t.Helper()
	pattern := regexp.MustCompile(`(?m)^outbox_relay_` + name + `\{.*\} (\S+)$`)
	wait.Until(r.t, deployment.Timeout, name+" has the expected value", func(context.Context) error {
		match := pattern.FindStringSubmatch(r.relay.Get(r.t, "/metrics"))
		if match == nil {
			return fmt.Errorf("there is no %s", name)
		}
		if value, err := strconv.ParseFloat(match[1], 64); err != nil || wanted(value) {
			return err
		}
		return fmt.Errorf("it is %s", match[1])
	})
}

// awaitStalledCheckpoint waits until the relay has missed at least two checkpoints.
func (r *rig) awaitStalledCheckpoint() {
	r.t.Helper()
	r.awaitMetric("checkpoint_age_seconds", func(age float64) bool { return age > 3 })
}

// awaitCheckpointWithGap waits until the checkpoint has passed an open writer without covering it.
func (r *rig) awaitCheckpointWithGap() {
	r.t.Helper()
	drawn := deployment.Query[int64](r.Deployment, `SELECT last_value FROM outbox_position_seq`)
	r.AwaitWrites()
	r.awaitCheckpoint()
	r.Await(`SELECT done > $1 AND coalesce(gap_lo[1] <= $1, false) FROM outbox_relay`, drawn)
}

// openWriter inserts an event and leaves its transaction open until commit is called.
func (r *rig) openWriter() (commit func()) {
	r.t.Helper()
	return r.openTransaction(r.InsertSQL())
}

// openTransaction executes a statement, and leaves its transaction open.
func (r *rig) openTransaction(statement string) (commit func()) {
	r.t.Helper()
	conn := r.Connect()
	exec := func(sql string) {
		if _, err := conn.Exec(r.Context(), sql); err != nil {
			r.t.Fatal(err)
		}
	}
	exec("BEGIN; " + statement)
	return func() { exec("COMMIT") }
}

// requireComplete is RequireDelivered for the cases in which order is not promised.
func (r *rig) requireComplete() {
	r.t.Helper()
	report := r.Judge()
	report.Inversions = nil
	r.must(report.AtLeastOnce())
}

func (r *rig) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}
