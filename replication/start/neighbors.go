package start

import (
	"fmt"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
)

func (j *judge) defaultPublication() {
	if hazard := repair.NewPublicationHazard(j.cfg.Publication); hazard != "" {
		j.caution("publication", "%s", hazard)
	}
}

// marker judges a slot that has the marker's name, although no snapshot is recorded. It may belong to another program, and
// the relay would drop it after the snapshot.
//
// A relay creates the marker and the slot at one position, and records the snapshot next. So if it has a place for that record,
// a marker at another position is not its own, unless a crash at that very step was followed by a moved slot.
func (j *judge) marker() {
	if !created(j.Marker) || j.unreadableSlot(j.Marker) || j.ownsMarker() {
		return
	}
	const problem = "replication slot %q has the name that the relay reserves to mark an unfinished snapshot, and the relay drops such a slot after a snapshot"
	rename := "If it belongs to another program, give the relay another " + repair.Option("slot.name")
	name := MarkerName(j.cfg.Slot)
	if !created(j.Slot) || j.unreadableSlot(j.Slot) || (!j.Marker.Active && !j.canRecordSnapshot()) {
		j.caution("slot", problem+". %s (see %s)", name, rename, dbstate.RenameRecipe)
		return
	}
	ahead := name
	if j.Slot.ConfirmedFlushLSN > j.Marker.ConfirmedFlushLSN {
		ahead = j.cfg.Slot
	}
	j.note("slot", true, &repair.Procedure{
		Cause:   errclass.Configuration.Problem("snapshot_unfinished", problem, name),
		Details: []string{rename + ", as the link describes", "Only if a snapshot of this relay was interrupted, follow these steps"},
		Steps: []repair.Step{
			repair.Run(fmt.Sprintf("To drop slot %q, whose events the other one has too", ahead), "SELECT pg_drop_replication_slot("+pgsession.Literal(ahead)+")"),
			repair.StartOnce("To repeat the snapshot", repair.With("snapshot.mode", "always")),
		},
		Link: dbstate.RenameRecipe,
	})
}

// ownsMarker reports that something ties the marker to a snapshot of this relay.
func (j *judge) ownsMarker() bool {
	at := j.Marker.ConfirmedFlushLSN
	takenByOther := j.Lock.PID != 0 && !j.LockMine
	return j.snapshotRecorded() || takenByOther || at == dbstate.LSN(j.record.Limit) || (j.Slot != nil && at == j.Slot.ConfirmedFlushLSN)
}
