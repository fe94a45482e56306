package recovery_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// requireConfirming requires the relay to deliver events and to release their WAL.
func (r *rig) requireConfirming() {
	r.t.Helper()
	r.AwaitDelivery()
	written := deployment.Query[string](r.Deployment, `SELECT pg_current_wal_lsn()::text`)
	r.Await(`SELECT confirmed_flush_lsn >= $1::text::pg_lsn FROM pg_replication_slots`, written)
}

func TestStreamingContinuesWhileProgressCannotBeStored(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]struct{ cause, repair string }{
		"read-only":          {`ALTER ROLE outbox_relay SET default_transaction_read_only = on`, `ALTER ROLE outbox_relay RESET ALL`},
		"row-level security": {`ALTER TABLE outbox_relay ENABLE ROW LEVEL SECURITY`, `ALTER TABLE outbox_relay DISABLE ROW LEVEL SECURITY`},
		"no index":           {`DROP INDEX outbox_position_idx`, `CREATE INDEX outbox_position_idx ON outbox (position)`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := setUp(t, deployment.Config{FakeKafka: true})
			r.begin()
			r.Outage(func() { r.Exec(fault.cause) })
			r.awaitLog(0, "slot recovery would fail if the slot were lost")
			r.awaitMetric("slot_recoverable", func(v float64) bool { return v == 0 })
			r.requireConfirming()

			r.Exec(fault.repair)
			r.awaitCheckpoint()
			r.awaitMetric("slot_recoverable", func(v float64) bool { return v == 1 })
			r.awaitPruned()
			r.requireNewestLast()
		})
	}
}

func TestMovedSlotIsNoticedWhileTableCannotBeCheckpointed(t *testing.T) {
	t.Parallel()
	r := start(t, deployment.Config{FakeKafka: true})
	r.stopRelay()
	r.Exec(`DROP INDEX outbox_position_idx`)
	r.AwaitWrites()
	r.Exec(advanceSlotSQL)
	r.restart()
	r.awaitLog(0, `"cause":"slot_recreated"`)
	r.relay.Kill(t)
	r.Exec(`CREATE INDEX outbox_position_idx ON outbox (position)`)
	r.restart()
	r.awaitCheckpoint()
	r.RequireDelivered()
}

func TestLockedProgressTableCausesNoRecovery(t *testing.T) {
	t.Parallel()
	r := start(t, deployment.Config{FakeKafka: true})
	locker := r.Connect()
	exec := func(sql string) {
		_, err := locker.Exec(r.Context(), sql)
		r.must(err)
	}
	exec(`BEGIN; LOCK outbox_relay, outbox IN ACCESS SHARE MODE`) // as pg_dump does
	r.ApplyDDL("-slot.recover")
	r.SetUp()
	exec(`LOCK outbox_relay`)
	r.awaitMetric("slot_recoverable", func(v float64) bool { return v == 0 })
	r.requireConfirming()
	exec(`COMMIT`)
	r.awaitCheckpoint()
	r.awaitMetric("slot_recoverable", func(v float64) bool { return v == 1 })
	r.must(r.Judge().ExactlyOnce())
	r.requireNoRecovery()
}

func TestRecoveryStaysOnWithoutTheOption(t *testing.T) {
	t.Parallel()
	r := &rig{Deployment: deployment.New(t, deployment.Config{FakeKafka: true}), t: t}
	r.ApplyDDL("-slot.recover")
	r.CreateSlot()
	r.begin()
	r.Relay("-check").MustEnd(t, 0, "delivery survives a failover")
	if sql := r.MustShell(`outbox-relay -config outbox-relay.conf -print-ddl`); !strings.Contains(sql, `"recover"`) {
		t.Errorf("-print-ddl does not set up recovery:\n%s", sql)
	}
	r.stopRelay()
	r.AwaitWrites()
	r.DropSlot()
	r.Relay("-verify", "true").MustEnd(t, exitUndecidable, "not confirmed yet")
	r.restart()
	r.awaitLog(0, `"cause":"slot_missing"`)
	r.awaitCheckpoint()

	// Turning it off lasts only as long as the option is given.
	r.stopRelay()
	r.relay = r.Relay("-slot.recover=false").Streaming(t)
	r.awaitLog(0, "slot recovery is set up but turned off")
	r.AwaitDelivery()
	r.stopRelay()
	r.restart()
	r.Await(`SELECT checkpoint_at IS NOT NULL FROM outbox_relay`)
	r.survive("slot_missing", r.dropSlotInOutage)
	r.RequireDelivered()
}

// The transaction stands for that of a leader whose host has vanished.
func TestSuccessorNamesTheBackendThatLocksItsRow(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		mode  string
		fault func(*rig)
	}{
		"checkpoint": {"replication", func(*rig) {}},
		"recovery":   {"replication", func(r *rig) { r.DropSlot() }},
		"lease":      {"polling", func(*rig) {}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := setUp(t, deployment.Config{FakeKafka: true, Options: []string{"mode=" + test.mode}})
			r.restart()
			r.Exec(r.InsertSQL())
			r.Await(`SELECT mode = $1 AND done = 1 AND owner IS NOT NULL FROM outbox_relay`, test.mode)
			r.stopRelay()
			test.fault(r)
			leader := r.Connect()
			_, err := leader.Exec(r.Context(), `BEGIN; UPDATE outbox_relay SET lease_until = lease_until`)
			r.must(err)
			backend := fmt.Sprint("backend ", leader.PgConn().PID())
			r.restart()
			r.awaitLog(0, backend)
			wait.Until(t, deployment.Timeout, "/status names "+backend, func(context.Context) error {
				if status := r.relay.Get(t, "/status"); !strings.Contains(status, backend) {
					return errors.New(status)
				}
				return nil
			})
			r.must(leader.Close(r.Context()))
			r.Exec(r.InsertSQL())
			r.AwaitDelivery()
		})
	}
}
