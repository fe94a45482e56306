package prune_test

import (
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/rs/zerolog"

	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/internal/pruner/prune"
)

const secondRelay = "analytics"

// addSecondRelay adds the progress row of a polling relay that the pruner does not list.
func (r *rig) addSecondRelay(table string, done int) {
	r.t.Helper()
	r.exec(`INSERT INTO outbox_relay (name, outbox, mode, done, start_position) VALUES ($1, $2::text::regclass, 'polling', $3, 0)`, secondRelay, table, done)
}

// passWithAlert makes a pass, and compares the gauge of the alert OutboxPrunerSlotUnnamed. The pass must fail if that is raised.
func (r *rig) passWithAlert(want float64, change ...func(*prune.Config)) {
	r.t.Helper()
	registry := prometheus.NewRegistry()
	change = append(change, func(c *prune.Config) { c.Metrics = prune.NewMetrics(registry) })
	if want == 0 {
		r.mustPass(change...)
	} else {
		defer r.follow()()
		err := r.pass(append(change, func(c *prune.Config) { c.ConfirmTimeout = 2 * time.Second })...)
		reason := "no progress"
		if strings.Contains(r.log.String(), "keeping all rows") {
			reason = "cannot tell which"
		}
		r.refused(err, errclass.Transient, secondRelay, reason)
	}
	families, err := registry.Gather()
	for _, family := range families {
		if family.GetName() == "outbox_pruner_unnamed_slots" && family.GetMetric()[0].GetGauge().GetValue() == want {
			return
		}
	}
	r.t.Errorf("outbox_pruner_unnamed_slots is not %v (%v)\n%s", want, err, r.log)
}

// retireSecondRelay executes the statement on the page that the log links.
func (r *rig) retireSecondRelay() {
	r.t.Helper()
	if log := r.log.String(); strings.Contains(log, "DELETE") || !strings.Contains(log, "docs/pruner.md#several-relays-on-one-outbox") {
		r.t.Errorf("the log offers a DELETE, or lacks the link:\n%s", log)
	}
	page, err := os.ReadFile("../../../docs/pruner.md")
	if err != nil {
		r.t.Fatal(err)
	}
	r.paste(string(regexp.MustCompile(`(?m)^DELETE FROM outbox_relay .*`).Find(page)))
}

func TestPassThatAnUnlistedRelayHoldsBackDoesNotCountAsTheLastPass(t *testing.T) {
	t.Parallel()
	r := keyedRig(t, "polling")
	r.writeKeys("a b c")
	r.addSecondRelay("outbox", 1)
	r.exec(`UPDATE outbox_pruner SET updated_at = '2020-01-01'`)
	const overdue = `SELECT updated_at = '2020-01-01' FROM outbox_pruner`
	r.refused(r.pass(impatient), errclass.Transient, secondRelay)
	r.want("2 3")
	if !one[bool](r, overdue) {
		t.Error("the failed pass would resolve OutboxPrunerOverdue")
	}
	r.exec(`UPDATE outbox_relay SET done = 3`)
	r.mustPass()
	if one[bool](r, overdue) {
		t.Error("the successful pass is not recorded")
	}
}

func TestSlowUnlistedRelayDoesNotFailThePass(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct{ before, after, left string }{
		"new rows":  {`done = 1`, `done = 2`, "3 4"},
		"late rows": {`done = 4, gap_lo = '{1}', gap_hi = '{3}'`, `gap_lo = '{2}'`, "2 3"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := keyedRig(t, "polling")
			r.writeKeys("a b c d")
			r.addSecondRelay("outbox", 0)
			r.exec(`UPDATE outbox_relay SET `+tt.before+` WHERE name = $1`, secondRelay)
			r.mustPass(func(c *prune.Config) {
				c.Log = c.Log.Hook(zerolog.HookFunc(func(_ *zerolog.Event, _ zerolog.Level, message string) {
					if strings.Contains(message, "keeping expired rows of") {
						r.exec(`UPDATE outbox_relay SET `+tt.after+` WHERE name = $1`, secondRelay)
					}
				}))
			})
			r.want(tt.left)
		})
	}
}

func TestUntrustedUnlistedRelayDoesNotFailThePassBeforeRowsExpire(t *testing.T) {
	t.Parallel()
	r := keyedRig(t, "polling")
	r.writeKeys("a b")
	r.addSecondRelay("outbox", 100)
	r.mustPass(impatient, keepAnHour)
	r.want("1 2")
}

func TestHealthyUnlistedRelayIsToBeListedForThePrunerOnly(t *testing.T) {
	t.Parallel()
	r := keyedRig(t, "polling")
	r.writeKeys("a b")
	r.addSecondRelay("outbox", 2)
	r.passWithAlert(0)
	r.wantWarning("pruner.slot.name")
}

func TestUnlistedRelayKeepsItsRowsUntilItIsRetired(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		mode     string // of the listed relay
		progress string // of the second one
		change   []func(*prune.Config)
		left     string
	}{
		"polling":            {mode: "polling", progress: `done = 3`, left: "4 5 6"},
		"never started":      {mode: "polling", progress: `done = 0`, left: "1 2 3 4 5 6"},
		"proof by slot":      {mode: "replication", progress: `done = 3`, left: "4 5 6"},
		"checkpoint":         {mode: "polling", progress: `done = 3, mode = 'replication', checkpoint_at = now()`, left: "4 5 6"},
		"gap":                {mode: "polling", progress: `done = 6, gap_lo = '{2}', gap_hi = '{2}'`, left: "2"},
		"halted":             {mode: "polling", progress: `done = 3, lease_until = 'infinity'`, left: "1 2 3 4 5 6"},
		"earlier numbering":  {mode: "polling", progress: `done = 100`, left: "1 2 3 4 5 6"},
		"assumed delivery":   {mode: "polling", progress: `done = 3`, change: []func(*prune.Config){assumeDelivered}, left: "4 5 6"},
		"dropped partitions": {mode: "polling", progress: `done = 3`, change: []func(*prune.Config){drop}, left: "4 5 6"},
		"detached partition": {mode: "polling", progress: `done = 3`, change: []func(*prune.Config){detachPartitions}, left: "3 4 5 6"},
		"reads a partition":  {mode: "polling", progress: `outbox = 'outbox_2'`, left: "3 4"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := keyedRig(t, tt.mode)
			r.writeKeys("a b c d e f")
			r.addSecondRelay("outbox", 0)
			r.exec(`UPDATE outbox_relay SET `+tt.progress+` WHERE name = $1`, secondRelay)
			r.passWithAlert(1, tt.change...)
			r.want(tt.left)
			r.wantWarning("relay " + secondRelay)
			r.retireSecondRelay()
			r.passWithAlert(0, tt.change...)
			r.want("")
		})
	}
}

func TestUnlistedRelayRaisesTheAlertOnlyWhileItKeepsExpiredRows(t *testing.T) {
	t.Parallel()
	r := keyedRig(t, "polling")
	r.writeKeys("a b c")
	r.addSecondRelay("outbox", 1)
	r.passWithAlert(0, keepAnHour)
	r.ageMarks()
	r.passWithAlert(1, keepAnHour)
	r.want("2 3")
	r.exec(`UPDATE outbox_relay SET done = 3`)
	r.passWithAlert(0, keepAnHour)
	r.want("")
}

func TestRelayWithoutPositionsInTheTableKeepsNothing(t *testing.T) {
	t.Parallel()
	r := keyedRig(t, "polling")
	r.writeKeys("a b")
	r.exec(`CREATE TABLE other (position bigserial);
		INSERT INTO outbox_relay (name, outbox, mode, done) VALUES ('elsewhere', 'other', 'polling', 0), ('streaming', 'outbox', 'replication', 0)`)
	r.passWithAlert(0)
	r.want("")
}

func TestUnlistedRelayWithUnreadablePositionsKeepsEveryRow(t *testing.T) {
	t.Parallel()
	r := keyedRig(t, "replication")
	r.writeKeys("a b")
	r.addSecondRelay("outbox", 1)
	otherColumn := func(c *prune.Config) { c.Progress.Column = "number" }
	r.passWithAlert(1, otherColumn)
	r.want("1 2")
	r.wantWarning("-table.field.position", otherColumn)
}
