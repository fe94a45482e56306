package recovery_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/printed"
)

const (
	checkCommand  = `outbox-relay -config outbox.conf -check`
	runningOut    = "inserts will fail"
	nearTheEndSQL = `SELECT setval('outbox_position_seq', 2147483647 - 5)`
)

// startNarrow returns a relay that has delivered some events from an outbox with such a position column.
func startNarrow(t *testing.T, position string, options ...string) *rig {
	t.Helper()
	table := `CREATE TABLE outbox (` + deployment.Columns + `, position ` + position + `, PRIMARY KEY (id))`
	r := setUp(t, deployment.Config{FakeKafka: true, Table: table, Options: options})
	r.restart()
	r.Await(`SELECT NOT fresh FROM outbox_relay`)
	r.deliver(3)
	if !slices.Contains(options, "mode=polling") { // a first start polls until its slot is ready
		r.awaitCheckpoint()
	}
	return r
}

func (r *rig) deliver(events int) {
	r.t.Helper()
	r.insert(events)
	r.Await(`SELECT done >= (SELECT max(position) FROM outbox) FROM outbox_relay`)
}

// exhaust uses up the sequence.
func (r *rig) exhaust() {
	r.t.Helper()
	r.Exec(nearTheEndSQL)
	r.insert(5)
	if _, err := r.Connect().Exec(r.Context(), r.InsertSQL()); err == nil {
		r.t.Fatal("the sequence has values left")
	}
}

func (r *rig) requireWritesAndDelivery() {
	r.t.Helper()
	r.insert(3)
	r.AwaitDelivery()
	r.requireComplete()
	if report := r.MustShell(checkCommand); strings.Contains(report, runningOut) {
		r.t.Errorf("the check still warns:\n%s", report)
	}
}

func TestNarrowPositionIsWidenedAsAdvised(t *testing.T) {
	t.Parallel()
	for _, mode := range []string{"replication", "polling"} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			r := startNarrow(t, "serial", "mode="+mode)
			r.stopRelay()
			if output := r.relay.Stderr() + r.MustShell(checkCommand); strings.Contains(output, runningOut) {
				t.Fatalf("a young serial gets a warning:\n%s", output)
			}
			r.Exec(nearTheEndSQL)
			r.restart()
			warning := r.awaitLog(0, runningOut)
			if report := r.MustShell(checkCommand); !strings.Contains(report, runningOut) || !strings.Contains(report, "rewrites the table") {
				t.Errorf("the check does not warn:\n%s", report)
			}
			r.deliver(5)
			r.followAdvice(warning)
			r.requireWritesAndDelivery()
			r.RequireDelivered()
		})
	}
}

func TestRepairOfAnExhaustedPositionLetsTheApplicationWrite(t *testing.T) {
	t.Parallel()
	const restartSQL = `SELECT setval('outbox_position_seq', 1)`
	for name, test := range map[string]struct {
		position, mode, restart string
		loseSlot, view          bool
		exitCode                int
	}{
		"polling":           {position: "serial", mode: "polling", restart: restartSQL, exitCode: exitConfig},
		"with a view":       {position: "serial", mode: "polling", restart: restartSQL, view: true, exitCode: exitConfig},
		"identity":          {position: "int GENERATED ALWAYS AS IDENTITY", mode: "polling", restart: restartSQL, exitCode: exitConfig},
		"negative restart":  {position: "serial", mode: "polling", restart: `ALTER SEQUENCE outbox_position_seq MINVALUE -2147483648 RESTART -2147483648`, exitCode: exitConfig},
		"refused recovery":  {position: "serial", mode: "replication", restart: restartSQL, loseSlot: true, exitCode: exitOperator},
		"only the sequence": {position: "bigint GENERATED ALWAYS AS IDENTITY (MAXVALUE 2147483647)", mode: "polling", restart: restartSQL, exitCode: exitConfig},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := startNarrow(t, test.position, "mode="+test.mode)
			r.stopRelay()
			if test.view {
				r.Exec(`CREATE VIEW recent AS SELECT * FROM outbox`)
			}
			r.exhaust()
			r.Exec(test.restart)
			r.insert(4)
			if test.loseSlot {
				r.DropSlot()
			}
			var message string
			for range 2 { // the second start finds the stored halt
				r.relay = r.Relay()
				r.relay.MustEnd(t, test.exitCode, "bigint")
				message = r.relay.LastError(t)
			}
			if strings.Contains(message, "rewrites the table") == strings.HasPrefix(test.position, "bigint") {
				t.Errorf("the message is wrong about a rewrite:\n%s", message)
			}
			if test.view && strings.Contains(message, "If a view uses the column, drop that view first") {
				r.Exec(`DROP VIEW recent`)
			}
			r.Exec(printed.SQL(t, message))
			r.restart()
			r.requireWritesAndDelivery()
		})
	}
}

func TestRaiseOfAnExhaustedPositionUnderAStream(t *testing.T) {
	t.Parallel()
	r := startNarrow(t, "serial")
	r.exhaust()
	r.awaitCheckpoint()
	r.Exec(`SELECT setval('outbox_position_seq', 1)`)
	r.insert(4)
	advice := r.awaitLog(0, "was set back")
	if !strings.Contains(advice.Text, "once the relay has caught up") {
		t.Errorf("the advice does not say to wait:\n%s", advice.Text)
	}
	r.AwaitDelivery()
	if report := r.MustShell(checkCommand); !strings.Contains(advice.Text, "rewrites the table") || !strings.Contains(report, "rewrites the table") {
		t.Errorf("the log or the check does not mention the rewrite:\n%s\n%s", advice.Text, report)
	}
	r.followAdvice(advice)
	r.awaitLog(advice.N, "can be recovered again")
	r.requireWritesAndDelivery()
}
