package upgrade_test

import (
	"slices"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/release"
)

// Without a position column, the row SLOT:slot holds the limit up to which the relay may have confirmed its slot.
func TestUpgradeKeepsTheSlotLimit(t *testing.T) {
	t.Parallel()
	for name, advanced := range map[string]bool{"intact": false, "advanced": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d, old, next := newDeployment(t), released(t, release.Fourth), current(t)
			d.relay(t, old, "-setup", "-slot.recover=false").MustEnd(t, 0)
			relay := d.relay(t, old).Streaming(t)
			d.writeEvents(t)
			d.requireDelivered(t)
			d.stop(t, relay)
			d.awaitTrue(t, `EXISTS (SELECT FROM outbox_relay WHERE name = '`+d.slot+`:slot' AND slot_seen IS NOT NULL)`)
			d.writeEvents(t)
			if !advanced {
				d.relay(t, next).Streaming(t)
				d.requireDeliveredOnce(t)
				return
			}
			d.Exec(t, `SELECT pg_replication_slot_advance($1, pg_current_wal_lsn())`, d.slot)
			d.relay(t, next).MustEnd(t, exitIntervention)
		})
	}
}

// The keys that only rare events write are added to the release's own row, in its format.
func TestUpgradeKeepsDurableProgressState(t *testing.T) {
	t.Parallel()
	const durable = `SELECT key || '=' || value::text FROM outbox_relay, jsonb_each(state::jsonb) WHERE key IN
		('recover', 'acked_above', 'first_oid', 'first_lsn', 'renumbered', 'shared_up_to', 'bypassed') ORDER BY 1`
	forReleaseAndCurrent(t, "polling", release.Fourth, func(t *testing.T, _ string, next programs) {
		d, old := newDeployment(t), released(t, release.Fourth)
		d.checkpointWith(t, old)
		poll := func(version programs) {
			relay := d.relay(t, version, "-mode=polling", "-slot.recover").Streaming(t)
			d.writeEvents(t)
			d.awaitTrue(t, `(SELECT done FROM outbox_relay WHERE mode = 'polling') = (SELECT max(position) FROM outbox)`)
			d.stop(t, relay)
		}
		poll(old)
		// After so short a run, the release may not have stored first_oid yet.
		d.Exec(t, `UPDATE outbox_relay SET state = jsonb_build_object('first_oid', 'outbox'::regclass::oid::bigint) || state::jsonb ||
			'{"renumbered": 7, "shared_up_to": 3, "bypassed": true}'`)
		before := pgtest.Lines(t, d.DB, durable)
		poll(next)
		if after := pgtest.Lines(t, d.DB, durable); len(before) != 7 || !slices.Equal(before, after) {
			t.Fatalf("the state was %q, and is %q", before, after)
		}

		d.Exec(t, `UPDATE outbox_relay SET state = state::jsonb || '{"repaired": true}'`)
		poll(next)
		d.awaitTrue(t, `EXISTS (SELECT FROM outbox_relay WHERE (state::jsonb->'shared_up_to')::bigint > 3 AND state::jsonb->'repaired' IS NULL)`)
		// The state has now been rewritten for certain. shared_up_to sorts last.
		if after := pgtest.Lines(t, d.DB, durable); len(after) != 7 || !slices.Equal(before[:6], after[:6]) {
			t.Errorf("the state was %q, and after the repair is %q", before, after)
		}
		d.requireDelivered(t)
	})
}

// After a rewrite, only the keys above and rewritten let the pruner prove the old rows by their positions.
func TestUpgradeKeepsThePrunersProofByPosition(t *testing.T) {
	t.Parallel()
	forReleaseAndCurrent(t, "rewritten", release.Fourth, testUpgradeKeepsThePrunersProofByPosition)
}

func testUpgradeKeepsThePrunersProofByPosition(t *testing.T, _ string, next programs) {
	d, old := newDeployment(t), released(t, release.Fourth)
	d.keepLedger(t)
	d.createPrunerState(t)
	d.setUpRecovery(t, old)
	relay := d.relay(t, old, "-slot.recover").Streaming(t)
	d.awaitCheckpoint(t)
	for _, change := range []string{"SELECT", "VACUUM FULL outbox"} {
		d.writeEvents(t)
		d.awaitCheckpoint(t)
		d.Exec(t, change)
		d.pruner(t, old, "-once", "-retention=1h").MustEnd(t, 0)
	}
	d.stop(t, relay)
	d.awaitTrue(t, `EXISTS (SELECT FROM outbox_pruner WHERE state @? '$.**.above' AND state @? '$.**.rewritten')`)

	d.relay(t, next, "-slot.recover").Streaming(t)
	d.requirePrunedToAnchor(t, next)
	d.awaitTrue(t, `EXISTS (SELECT FROM outbox_pruner WHERE state @? '$.**.above')`)
	d.requireDelivered(t)
}
