package start

import (
	"github.com/jackc/pglogrepl"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/internal/progress"
)

// ReasonUnrecorded is that of a relay which cannot record how far it has confirmed its slot.
const ReasonUnrecorded = "slot_unrecorded"

// requireRecord refuses to use a slot without a record of its position. PostgreSQL gives a slot no identity, so only
// that record reveals that the slot was recreated or advanced, and lacks events.
func (j *judge) requireRecord() error {
	if j.record.Obstacle == nil || j.cfg.SlotIsTemporary || j.remembersSlot() {
		return nil
	}
	if j.Slot == nil && j.peers.HasOthers() && !j.peers.IsSetUp() && j.mayMakeSlot() != nil {
		return nil // the relay may have been renamed, which the refusal for the missing slot explains
	}
	return errclass.Configuration.Problem(ReasonUnrecorded, "the relay cannot record the position of replication slot %q, so it would "+
		"silently skip events if that slot were recreated or advanced (if you may not create a table, %s accepts that risk): %w",
		j.cfg.Slot, repair.Setting("progress.table", progress.NoTable), repair.BySetup(j.record.Obstacle))
}

// remembersSlot reports that this process can stand in for the record, because the slot is not beyond what it has
// confirmed. A running relay therefore keeps delivering, also after a reconnect, while its progress table is unusable.
func (j *judge) remembersSlot() bool {
	if j.Slot == nil { // the rule for a missing slot applies
		return j.memory.HadSlot
	}
	return j.memory.confirmed(j.Facts, pglogrepl.LSN(j.Slot.ConfirmedFlushLSN))
}
