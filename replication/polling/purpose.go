package polling

import (
	"sync/atomic"

	"github.com/outbox-relay/outbox-relay/internal/progress"
)

// An operator who asks for a snapshot waits for every row that the tables had at the start. Only the rows that predate
// the setup need a query of their own: the later ones are polled as usual, and can be nearly all. So the snapshot is
// complete only once those are acknowledged too. The progress rows record an unfinished snapshot or recovery, so that
// a restarted relay or a standby reports it as such. Delivery depends on neither record.

// Purpose says why a Source sends more than the new events.
type Purpose struct {
	// Snapshot reports that some existing rows are not acknowledged yet.
	Snapshot bool
	// OlderRows reports that those include rows which predate the setup, and which Sample.Waiting does not count.
	OlderRows bool
	// Recovery is the cause of the slot recovery that is in progress, or "".
	Recovery progress.RecoveryCause
}

// purpose is the latest Purpose of a Source.
type purpose struct {
	current     atomic.Pointer[Purpose]
	snapshotted []string // the tables whose part of the current snapshot is acknowledged
}

// tablePurpose is one table's part of a Purpose.
type tablePurpose struct {
	inSnapshot bool
	recovery   progress.RecoveryCause
	backlogEnd uint64 // the journal's last step when the table was first drained, or 0
}

func (s *Source) purposeOf(row *progress.Row) tablePurpose {
	return tablePurpose{inSnapshot: s.cfg.Before && (row.Fresh || row.State.InSnapshot), recovery: row.State.Recovering}
}

// Purpose is safe for concurrent use.
func (s *Source) Purpose() Purpose { return *s.purpose.current.Load() }

// followPurpose applies the settled steps of the journal, and logs the end of a snapshot.
func (s *Source) followPurpose() {
	var now Purpose
	for _, o := range s.outboxes {
		if o.purpose.inSnapshot && s.backlogSettled(o) {
			o.purpose.inSnapshot, o.stored.Urgent = false, true
			s.purpose.snapshotted = append(s.purpose.snapshotted, o.String())
		}
		if o.purpose.recovery != "" && !s.untilSlot && s.backlogSettled(o) { // otherwise the switch to replication ends it
			o.purpose.recovery, o.stale = "", true
		}
		if o.purpose.inSnapshot && !o.dropped {
			now.Snapshot, now.OlderRows = true, now.OlderRows || !o.begun
		}
		if o.purpose.recovery != "" && !o.dropped {
			now.Recovery = o.purpose.recovery
		}
	}
	if !now.Snapshot && s.purpose.snapshotted != nil {
		s.cfg.Log.Info().Strs("tables", s.purpose.snapshotted).Msg("snapshot complete: all of its events are acknowledged")
		s.purpose.snapshotted = nil
	}
	if current := s.purpose.current.Load(); current == nil || *current != now {
		s.purpose.current.Store(new(now))
	}
}

// backlogSettled reports that a table has been read to its end once, and that those rows are acknowledged.
func (s *Source) backlogSettled(o *outbox) bool {
	if drained := o.ages.drainedAt != 0 || (o.announced && !o.wanted); drained && o.purpose.backlogEnd == 0 {
		o.purpose.backlogEnd = s.journal.last
	}
	return o.begun && o.purpose.backlogEnd != 0 && s.journal.settled >= o.purpose.backlogEnd
}
