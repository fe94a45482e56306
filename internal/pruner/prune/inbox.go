package prune

import (
	"fmt"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
)

// holdsSequenceNumbers reports whether an inbox table is really inbox_position or outbox_sequence, under any name.
// Those have one row for each aggregate, and an inbox has one for each event.
func (s *pass) holdsSequenceNumbers() bool {
	has := s.table.HasColumn
	return s.target.inbox && has("aggregateid") && (has("sequence") || has("last")) && !has("event_id")
}

func (s *pass) warnAboutSequenceNumbers() {
	if s.holdsSequenceNumbers() {
		s.warn(fmt.Errorf("%[1]s seems to hold the latest sequence number of each aggregate, which must not be pruned: without its row, "+
			"an aggregate accepts an old event, or starts counting again; remove %[1]s from %[2]s", s.table.Name, repair.Option("inbox.table")))
	}
}
