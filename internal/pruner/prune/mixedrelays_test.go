package prune_test

import (
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/internal/pruner/prune"
)

func TestRowWaitsForBothAStreamingAndAPollingRelay(t *testing.T) {
	t.Parallel()
	r := newRig(t, `CREATE TABLE outbox (id bigint PRIMARY KEY, payload text, position bigint GENERATED ALWAYS AS IDENTITY)`)
	r.exec(oldProgressDDL)
	r.exec(`INSERT INTO outbox_relay VALUES ('poller', 'outbox', 'polling', 0)`)
	r.createSlot(r.slot)
	both := func(c *prune.Config) { c.Slots = append(c.Slots, prune.Slot{Name: "poller", Publication: "pub"}) }
	r.mustPass(both)

	r.insert(1)
	r.refused(r.pass(both, impatient), errclass.Transient, r.slot, "poller", "has not confirmed")
	r.exec(`UPDATE outbox_relay SET done = 1`)
	r.refused(r.pass(both, impatient), errclass.Transient, "relay "+r.slot+" has not confirmed")
	r.want("1")

	r.mustPass(both)
	r.want("")
}
