package polling

import (
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/progress/cursor"
	"github.com/outbox-relay/outbox-relay/replication"
	"github.com/outbox-relay/outbox-relay/schema"
)

// ignoringHandler accepts rows, and acknowledges none.
type ignoringHandler struct{ replication.Handler }

func (ignoringHandler) Begin(replication.Begin) error                 { return nil }
func (ignoringHandler) Insert(*schema.Relation, []schema.Datum) error { return nil }
func (ignoringHandler) Commit(replication.Commit) error               { return nil }
func (ignoringHandler) Flush()                                        {}

// Rows share a position after a sequence reset. The next leader reads none of them once the position is covered.
func TestSharedPositionIsCoveredOnlyWithItsLastRow(t *testing.T) {
	t.Parallel()
	s := &Source{batch: batch{positions: []int64{1, 1}}}
	o := &outbox{read: cursor.Cursor{Anchor: &cursor.Anchor{Position: 1}}}
	if err := s.send(o, ignoringHandler{}); err != nil {
		t.Fatal(err)
	}
	if s.journal.settle(1); o.acked.Covers(1) {
		t.Error("the position is covered although its second row is in flight")
	}
	if s.journal.settle(2); !o.acked.Covers(1) {
		t.Error("the position is not covered although both rows are acknowledged")
	}
}

// After a sequence reset, the position of a row in flight may belong to a new row.
func TestLateAcknowledgementDoesNotMoveARewoundCursor(t *testing.T) {
	t.Parallel()
	var j journal
	rewound, other := new(outbox), new(outbox)
	j.add(entry{of: rewound, kind: rowRead, at: 1})
	last := j.add(entry{of: other, kind: rowRead, at: 1})
	j.discard(rewound)
	if j.settle(last); rewound.acked.Covers(1) || !other.acked.Covers(1) {
		t.Errorf("the rewound table is at %d and the other at %d, want 0 and 1", rewound.acked.Done, other.acked.Done)
	}
}
