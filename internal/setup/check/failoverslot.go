package check

import (
	"strings"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/replication/start"
)

func (n *notes) usesFailoverSlot(f *start.Facts) bool {
	return f.KeepsCopies() && (n.Replication.Failover || f.Slot != nil && f.Slot.Failover)
}

// failoverSlot checks the primary's side of a failover slot.
func (n *notes) failoverSlot(f *start.Facts) {
	var alternative string
	if n.mayAdviseRecovery() {
		alternative = ". -slot.recover also covers restores and invalidated slots, " + repair.IfRowsAreKept
	}
	switch slots, _ := f.FailoverStandbys(); {
	case len(slots) == 0:
		n.warn("failover", "", "synchronized_standby_slots names no standby, so a promoted standby may lack the failover slot, or events that are "+
			"already in Kafka; list the standbys' physical slots there, which makes every failover slot of the server wait for them%s", alternative)
	case n.standbysAvailable(f):
		n.ok("failover", "the failover slot waits for the connected standbys of %s. It survives the promotion of one that has "+
			"sync_replication_slots on, which this check cannot verify%s", strings.Join(slots, ", "), alternative)
	}
}

// standbysAvailable warns about a standby that would stop the failover slot.
func (n *notes) standbysAvailable(f *start.Facts) bool {
	_, err := f.FailoverStandbys()
	if err != nil {
		n.warn("failover", "", "PostgreSQL withholds all new events: %s", strings.ReplaceAll(err.Error(), "\n", "; "))
	}
	return err == nil
}
