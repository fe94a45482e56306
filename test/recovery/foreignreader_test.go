package recovery_test

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
)

// holdSlotAs reads the slot under an application name, and confirms nothing.
func (r *rig) holdSlotAs(application string) (release func()) {
	r.t.Helper()
	config, err := pgconn.ParseConfig(r.AdminURL())
	r.must(err)
	config.RuntimeParams["replication"], config.RuntimeParams["application_name"] = "database", application
	conn, err := pgconn.ConnectConfig(r.Context(), config)
	r.must(err)
	options := pglogrepl.StartReplicationOptions{PluginArgs: []string{"proto_version '1'", "publication_names 'outbox_relay'"}}
	r.must(pglogrepl.StartReplication(r.Context(), conn, "outbox_relay", 0, options))
	return func() {
		r.must(conn.Close(r.Context()))
		r.awaitIdleSlot()
	}
}

type finding struct{ Level, Message, Repair string }

// takeoverWarning returns what -check, which must succeed, says about the slot's reader, or nil.
func (r *rig) takeoverWarning() *finding {
	r.t.Helper()
	check := r.Relay("-check", "-check.format", "json")
	check.MustEnd(r.t, 0)
	var report struct{ Checks []finding }
	r.must(json.Unmarshal([]byte(check.Stdout()), &report))
	if i := slices.IndexFunc(report.Checks, func(f finding) bool { return strings.Contains(f.Message, "When the relay takes over") }); i >= 0 {
		return &report.Checks[i]
	}
	return nil
}

func TestCheckWarnsBesideForeignReader(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		application string
		confirmed   bool // before the check
	}{
		"any reader that has moved the slot": {"pg_recvlogical", true},
		"Debezium before it has confirmed":   {"Debezium Streaming", false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := withoutPosition(t)
			r.SetUp("-slot.create")
			r.relay = r.Relay("-slot.create").Streaming(t)
			if warning := r.takeoverWarning(); warning != nil {
				t.Fatalf("beside a relay: %v", warning)
			}
			r.stopRelay()
			moveSlot := func() {
				r.Exec(`CREATE TABLE other AS SELECT generate_series(1, 1000)`)
				r.Exec(advanceSlotSQL)
			}
			if c.confirmed {
				moveSlot()
			}
			release := r.holdSlotAs(c.application)
			warning := r.takeoverWarning()
			if warning == nil || warning.Level != "warning" || !strings.Contains(warning.Message, "exit with code 3") {
				t.Fatalf("the warning is %v", warning)
			}
			r.Exec(warning.Repair)
			if warning := r.takeoverWarning(); warning != nil {
				t.Fatalf("after the repair: %v", warning)
			}
			release()
			if !c.confirmed {
				moveSlot()
			}
			r.writeDeletedRow("deleted", 1)
			r.relay = r.Relay().Streaming(t)
			r.must(r.Judge().ExactlyOnce())
		})
	}
}

func TestCheckWarnsAboutCheckpointBesideDebezium(t *testing.T) {
	t.Parallel()
	r := start(t, deployment.Config{FakeKafka: true})
	r.stopRelay()
	defer r.holdSlotAs("Debezium Streaming")()
	r.Relay("-check").MustEnd(t, 0, "resend every row after its old checkpoint", "slot_seen = NULL", "-slot.recover=false")
}

func TestStandbyWithRecoveryOffDoesNotClaimToDiscardCheckpoint(t *testing.T) {
	t.Parallel()
	r := start(t, deployment.Config{FakeKafka: true})
	standby := r.Relay("-slot.recover=false")
	standby.Await(t, 0, "waiting for the replication slot")
	if log := standby.Stderr(); strings.Contains(log, "is discarded") || !strings.Contains(log, "once this relay streams") {
		t.Errorf("the standby's log:\n%s", log)
	}
}
