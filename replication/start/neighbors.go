package start

import (
	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/replication"
)

func (j *judge) defaultPublication() {
	if hazard := repair.NewPublicationHazard(j.cfg.Publication); hazard != "" && !j.cfg.sharded() {
		j.caution("publication", "%s", hazard)
	}
}

// marker judges a slot that has the marker's name, although no snapshot is recorded. It may belong to another program, and
// the relay would drop it after the snapshot.
//
// A relay creates the marker and the slot at one position, and records the snapshot next. So if it has a place for that record,
// a marker at another position is not its own, unless a crash at that very step was followed by a moved slot.
func (j *judge) marker() {
	if !j.Marker.created() || j.unreadableSlot(j.Marker) || j.ownsMarker() {
		return
	}
	const problem = "replication slot %q has the name that the relay reserves to mark an unfinished snapshot, and the relay drops such a slot after a snapshot. " +
		"If it belongs to another program, give the relay another %s (see " + dbstate.RenameRecipe + ")"
	name := MarkerName(j.cfg.Slot)
	if !j.Slot.created() || j.unreadableSlot(j.Slot) || (!j.Marker.Active && !j.canRecordSnapshot()) {
		j.caution("slot", problem, name, repair.Option("slot.name"))
		return
	}
	ahead := name
	if j.Slot.ConfirmedFlushLSN > j.Marker.ConfirmedFlushLSN {
		ahead = j.cfg.Slot
	}
	j.note("slot", true, replication.Configuration.Problem("snapshot_unfinished",
		problem+". Only if a snapshot of this relay was interrupted, drop slot %q, whose events the other one has too, and start once with %s",
		name, repair.Option("slot.name"), ahead, repair.Setting("snapshot.mode", "always")))
}

// ownsMarker reports that something ties the marker to a snapshot of this relay.
func (j *judge) ownsMarker() bool {
	at := j.Marker.ConfirmedFlushLSN
	takenByOther := j.Lock.PID != 0 && !j.LockMine
	return j.snapshotRecorded() || takenByOther || at == LSN(j.record.Limit) || (j.Slot != nil && at == j.Slot.ConfirmedFlushLSN)
}
