package exactlyonce_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/outbox-relay/outbox-relay/test/harness/judge"
	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// These tests reuse LSNs and positions for other events, which a relay that skipped by position would lose.

// backUp returns a running copy of the rig's server, with its slots.
func (r *rig) backUp(t *testing.T, config pgserver.Config) *pgserver.Server {
	t.Helper()
	ctx := wait.Context(t, waitTimeout)
	must(t, r.server.Stop(ctx, pgserver.Fast))
	backup, err := r.server.Copy(ctx, config, true)
	must(t, err)
	t.Cleanup(func() { must(t, backup.Close()) })
	must(t, r.server.Start(ctx))
	return backup
}

// restore replaces the server's data with the backup's. Everything must have been delivered.
func (r *rig) restore(t *testing.T, backup *pgserver.Server) {
	t.Helper()
	ctx, before := wait.Context(t, waitTimeout), r.committed(t)
	must(t, errors.Join(r.server.Stop(ctx, pgserver.Fast), backup.Stop(ctx, pgserver.Fast)))
	must(t, r.server.Exchange(backup))
	must(t, r.server.Start(ctx))
	restored := r.committed(t)
	r.abandoned = slices.DeleteFunc(before, func(row judge.Committed) bool { return slices.Contains(restored, row) })
}

func (r *rig) dropSlot(t *testing.T) {
	t.Helper()
	conn := r.db.Connect(t)
	wait.Until(t, waitTimeout, "the slot is dropped", func(ctx context.Context) error {
		_, err := conn.Exec(ctx, `SELECT pg_drop_replication_slot($1)`, r.name)
		return err
	})
}

func TestPostgresCrashesAndSlotIsRecreated(t *testing.T) {
	t.Parallel()
	r := newRig(t, setup{manual: true, server: pgtest.New(t, pgserver.Config{})})
	p := r.start(t)
	stopWriting := r.write(t)
	for range 2 {
		r.awaitFlow(t)
		must(t, r.server.Restart(wait.Context(t, waitTimeout), pgserver.Immediate))
	}

	// A crash sets the slot back, and only a relay that keeps running remembers its position.
	held := r.hold(kmsg.EndTxn, 5).await(t)
	p.Kill(t)
	held.deliver(t)
	must(t, r.server.Restart(wait.Context(t, waitTimeout), pgserver.Immediate))
	p = r.start(t)
	r.awaitFlow(t)
	stopWriting()
	r.awaitDelivery(t)
	awaitMetric(t, p, deduplicatedMetric, 1)
	p.Stop(t)

	r.dropSlot(t)
	p = r.start(t, "-slot.create", "-snapshot.mode", "no_data")
	r.insert(t, 20)
	r.requireExactlyOnce(t, p)
}

func TestOlderCopyReplacesDatabase(t *testing.T) {
	t.Parallel()
	for name, promote := range map[string]bool{"same timeline": false, "promoted": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRig(t, setup{manual: true, server: pgtest.New(t, pgserver.Config{})})
			r.start(t).Stop(t)
			r.insert(t, 50) // in both histories
			var config pgserver.Config
			if promote {
				config.Files = map[string][]byte{"standby.signal": nil}
			}
			backup := r.backUp(t, config)
			if promote {
				must(t, backup.Exec(wait.Context(t, waitTimeout), `SELECT pg_promote()`))
			}
			r.insert(t, 500)
			p := r.start(t)
			r.awaitDelivery(t)
			p.Stop(t)

			r.restore(t, backup)
			r.insert(t, 100) // at LSNs that the receipts have passed
			p = r.start(t)
			awaitMetric(t, p, deduplicatedMetric, 50)
			r.requireExactlyOnce(t, p)
		})
	}
}

func TestPollingFillsGapAfterKillThenOlderDisk(t *testing.T) {
	t.Parallel()
	r := newRig(t, setup{mode: polling, server: pgtest.New(t, pgserver.Config{})})
	r.start(t).Stop(t)
	backup := r.backUp(t, pgserver.Config{})
	p := r.start(t)

	slowWriter := r.db.Connect(t)
	_, err := slowWriter.Exec(t.Context(), fmt.Sprintf(`BEGIN; INSERT INTO outbox (id, aggregatetype, aggregateid, type, payload)
		VALUES (gen_random_uuid(), '%s', 'late', 'Changed', '{"version": 1}')`, r.name))
	must(t, err)
	r.crashAfterCommit(t, p, 30)
	_, err = slowWriter.Exec(t.Context(), `COMMIT`)
	must(t, err)
	p = r.start(t) // reads the late row before the delivered ones
	r.awaitDelivery(t)
	awaitMetric(t, p, deduplicatedMetric, 30)
	p.Stop(t)

	r.restore(t, backup)
	r.insert(t, 20) // at the same positions
	r.requireExactlyOnce(t, r.start(t))
}

func TestStagingCloneWithSameID(t *testing.T) {
	t.Parallel()
	r := newRig(t, setup{manual: true, server: pgtest.New(t, pgserver.Config{})})
	r.start(t).Stop(t)
	r.insert(t, 100)
	clone := r.backUp(t, pgserver.Config{})

	stagingTopic := "staging." + r.name
	r.createTopic(t, stagingTopic)
	staging := r.start(t, "-database.url", clone.DSN(r.db.Name), "-route.topic.replacement", stagingTopic)
	must(t, r.consume(t, stagingTopic).WaitIDs(wait.Context(t, waitTimeout), 100))
	staging.Stop(t)

	r.requireExactlyOnce(t, r.start(t))
}

func TestSlotRecoverySendsNoDuplicates(t *testing.T) {
	t.Parallel()
	r := newRig(t, setup{})
	p := r.start(t)
	awaitMetric(t, p, "slot_recoverable", 1)

	r.crashAfterCommit(t, p, 40) // streamed, and after the checkpoint
	r.dropSlot(t)
	r.insert(t, 25)
	commit := r.hold(kmsg.EndTxn, 0)
	p = r.start(t)
	held := commit.await(t)
	awaitMetric(t, p, deduplicatedMetric, 40)
	p.Kill(t) // in the middle of the recovery
	held.deliver(t)

	p = r.start(t)
	r.awaitMode(t, replication)
	r.requireExactlyOnce(t, p)
}

func TestSwitchedOffAndOnWithGracefulStops(t *testing.T) {
	inBothModes(t, func(t *testing.T, mode string) {
		r := newRig(t, setup{mode: mode})
		p := r.start(t)
		stopWriting := r.write(t)
		for _, args := range [][]string{{withoutTransactions}, nil} {
			r.awaitFlow(t)
			p.Stop(t)
			p = r.start(t, args...)
		}
		r.awaitFlow(t)
		stopWriting()
		r.requireExactlyOnce(t, p)
	})
}

// These are the documented exceptions. They also show that the other tests would notice duplicates.
func TestDuplicatesWithoutMatchingReceipts(t *testing.T) {
	t.Parallel()
	const events = 20
	for name, afterCrash := range map[string]func(*testing.T, *rig) (args []string){
		"switched off": func(*testing.T, *rig) []string { return []string{withoutTransactions} },
		"another id":   func(_ *testing.T, r *rig) []string { return []string{"-transactional.id", r.name + "-2"} },
		"other record options": func(*testing.T, *rig) []string {
			return []string{"-table.fields.additional.placement", "type:header"}
		},
		"receipts deleted": func(t *testing.T, r *rig) []string {
			must(t, r.cluster.DeleteTopic(wait.Context(t, waitTimeout), r.receipts()))
			return nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRig(t, setup{})
			r.crashAfterCommit(t, r.start(t), events)
			r.awaitDelivery(t)
			requireDuplicates(t, r.finish(t, r.start(t, afterCrash(t, r)...)), events)
		})
	}
	t.Run("never switched on", func(t *testing.T) {
		t.Parallel()
		r := newRig(t, setup{})
		p := r.start(t, withoutTransactions)
		produce := r.hold(kmsg.Produce, 0)
		r.insert(t, 1)
		held := produce.await(t)
		p.Kill(t)
		held.deliver(t)
		requireDuplicates(t, r.finish(t, r.start(t, withoutTransactions)), 1)
	})
}

func requireDuplicates(t *testing.T, report judge.Report, want int) {
	t.Helper()
	must(t, report.AtLeastOnce())
	if got := report.Repeats(); got != want {
		t.Errorf("%d duplicates, want %d", got, want)
	}
}

func TestReceiptsTopicDeletedWhileRunning(t *testing.T) {
	t.Parallel()
	r := newRig(t, setup{})
	p := r.start(t)
	r.insert(t, 10)
	r.awaitDelivery(t)
	r.db.AwaitConfirmed(t, r.name, p.Done())
	must(t, r.cluster.DeleteTopic(wait.Context(t, waitTimeout), r.receipts()))
	r.insert(t, 10)
	r.awaitDelivery(t)
	p.AwaitUnacked(t, 0)
	r.crashAfterCommit(t, p, 10)
	r.requireExactlyOnce(t, r.start(t))
}

func TestTwoDeploymentsWithOneIDLoseNothing(t *testing.T) {
	t.Parallel()
	first, second := newRig(t, setup{}), newRig(t, setup{})
	p, other := first.start(t), second.start(t, "-transactional.id", first.name)
	for range 2 {
		for _, r := range []*rig{first, second} {
			r.insert(t, 10)
			r.awaitDelivery(t)
		}
	}
	awaitMetric(t, p, fencedMetric, 2)
	awaitMetric(t, other, fencedMetric, 2)
	must(t, first.finish(t, p).AtLeastOnce())
	must(t, second.finish(t, other).AtLeastOnce())
}
