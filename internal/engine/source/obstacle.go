package source

import (
	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/replication"
	"github.com/outbox-relay/outbox-relay/replication/start"
)

// BlocksSwitch reports whether a problem keeps a polling relay from switching to replication until an operator acts.
func BlocksSwitch(p start.Problem) bool {
	reason := replication.Reason(p.Err)
	replaced := reason == repair.ReasonSlotLost || reason == repair.ReasonSlotAhead // by dropLostSlot
	return p.Blocks && !replaced && replication.ClassOf(p.Err) != replication.Transient
}

// BlocksRecovery returns what else keeps a relay with slot recovery polling, or nil.
func BlocksRecovery(config *start.Config, facts *start.Facts) error {
	var outboxes []uint32
	for _, t := range facts.Tables {
		if t.Chosen {
			outboxes = append(outboxes, t.OID)
		}
	}
	return unpublished(config, *facts, outboxes)
}
