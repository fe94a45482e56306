package prune_test

import (
	"slices"
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/pruner/prune"
)

// The other slot is idle, so the pruner cannot see its publication. Advice to list a relay of other tables would stop all pruning.
func TestSlotOfARelayWithOtherTablesIsNotReported(t *testing.T) {
	t.Parallel()
	r := keyedRig(t, "polling")
	other := r.slot + "_other"
	r.exec(`CREATE TABLE billing (LIKE outbox INCLUDING ALL); CREATE PUBLICATION some_reader FOR TABLE outbox WITH (publish = 'insert')`)
	r.createSlot(other)
	requireReported := func(want bool, situation string) {
		t.Helper()
		pruner := prune.New(r.config())
		if err := pruner.Run(r.ctx()); err != nil {
			t.Fatal(err)
		}
		if got := slices.Contains(pruner.Status().Tables[0].UnlistedSlots, other); got != want {
			t.Errorf("%s: reported %t, want %t", situation, got, want)
		}
	}
	const addRow = `INSERT INTO outbox_relay (name, outbox, mode, done) VALUES ($1, $2::text::regclass, 'replication', 0)`

	r.exec(addRow, other, "billing")
	requireReported(true, "without slot recovery, its rows need not list all of its tables")
	r.exec(`UPDATE outbox_relay SET fresh = false, start_position = 0, checkpoint_at = now() WHERE name = $1`, other)
	requireReported(false, "it has a checkpoint only in another table")
	r.exec(addRow, other, "outbox")
	requireReported(true, "it also reads the pruned table")
}
