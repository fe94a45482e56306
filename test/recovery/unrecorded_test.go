package recovery_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

const (
	unrecorded   = "cannot record the position of replication slot"
	confirmedSQL = `SELECT confirmed_flush_lsn::text FROM pg_replication_slots WHERE slot_name = 'outbox_relay'`
)

// besideConnectorsSlot returns a database with a role, a publication and a slot, but no progress table.
func besideConnectorsSlot(t *testing.T, options ...string) *rig {
	t.Helper()
	r := &rig{Deployment: deployment.New(t, deployment.Config{FakeKafka: true, Options: options}), t: t}
	r.CreateSlot()
	return r
}

func TestRelayRefusesASlotThatItCannotRecord(t *testing.T) {
	t.Parallel()
	for _, option := range []string{"log.level=info", "slot.recover=false", "message.prefix.include.list=outbox"} {
		t.Run(option, func(t *testing.T) {
			t.Parallel()
			r := besideConnectorsSlot(t, option)
			r.Exec(r.InsertSQL())
			before := deployment.Query[string](r.Deployment, confirmedSQL)
			r.Relay().MustEnd(t, 2, unrecorded, "-setup", "-progress.table none")
			r.Relay("-check").MustEnd(t, 2, unrecorded, "-setup")
			if after := deployment.Query[string](r.Deployment, confirmedSQL); after != before {
				t.Errorf("the refusal has moved the slot from %s to %s", before, after)
			}
			if deployment.Query[bool](r.Deployment, `SELECT to_regclass('outbox_relay') IS NOT NULL`) {
				t.Error("the relay has created the progress table")
			}

			r.SetUp()
			r.restart()
			r.RequireDelivered()
			r.relay.Stop(t)

			r.DropSlot()
			r.Exec(r.InsertSQL())
			r.CreateSlot()
			r.Relay().MustEnd(t, 3, "another program recreated")
		})
	}
}

func TestRelayThatMayNotWriteItsRecord(t *testing.T) {
	t.Parallel()
	r := besideConnectorsSlot(t)
	r.SetUp()
	r.restart()
	r.relay.AwaitSlot(t)
	r.Exec(`REVOKE UPDATE ON outbox_relay FROM outbox_relay`)

	// The running process knows how far it has confirmed the slot.
	r.reconnect()
	r.RequireDelivered()

	r.Outage(func() {
		r.DropSlot()
		r.Exec(r.InsertSQL())
		r.CreateSlot()
	})
	r.relay.AwaitRed(t, deployment.Timeout, unrecorded, "-setup")
	r.relay.Kill(t) // a shutdown would exit with code 4 if the outage came before the last confirmation
	r.Relay().MustEnd(t, 2, unrecorded, "-setup")
}

func TestRelaysThatNeedNoRecord(t *testing.T) {
	t.Parallel()
	for _, option := range []string{"progress.table=none", "slot.drop.on.stop=true"} {
		t.Run(option, func(t *testing.T) {
			t.Parallel()
			r := besideConnectorsSlot(t, option)
			r.Exec(r.InsertSQL())
			r.Relay("-check").MustEnd(t, 0)
			r.restart()
			r.RequireDelivered()
			r.relay.Stop(t)
		})
	}
}

func TestNoProgressTableConflictsWithWhatNeedsOne(t *testing.T) {
	t.Parallel()
	r := besideConnectorsSlot(t, "progress.table=none")
	for _, option := range []string{"-mode=polling", "-slot.recover", "-setup", "-print-ddl=migration"} {
		r.Relay(option).MustEnd(t, 2, "remove -progress.table none")
	}
	if sql := r.MustShell("outbox-pruner -config outbox-pruner.conf -progress.table=none -print-sql"); strings.Contains(sql, `""`) {
		t.Errorf("the pruner's SQL names a table without a name:\n%s", sql)
	}
}

// A pruner with a role of its own must be able to read the table that the upgrade adds.
func TestPrunerWorksWithoutAProgressTableAndAfterItsSetup(t *testing.T) {
	t.Parallel()
	r := besideConnectorsSlot(t)
	r.SetUpPruner()
	deliverAndPrune := func(option string) {
		t.Helper()
		r.relay = r.Relay(option).Streaming(t)
		prune := "outbox-pruner -config outbox-pruner.conf -once " + option
		r.MustShell(prune)
		r.RequireDelivered()
		wait.Until(t, deployment.Timeout, "the row is pruned", func(context.Context) error {
			if output := r.MustShell(prune); deployment.Query[bool](r.Deployment, `SELECT EXISTS (SELECT FROM outbox)`) {
				return errors.New(output)
			}
			return nil
		})
		r.stopRelay()
	}
	deliverAndPrune("-progress.table=none")
	r.SetUp()
	deliverAndPrune("-progress.table=public.outbox_relay")
}
