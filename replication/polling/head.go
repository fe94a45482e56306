package polling

import (
	"context"

	"github.com/outbox-relay/outbox-relay/internal/progress/cursor"
	"github.com/outbox-relay/outbox-relay/internal/progress/pinnedsql"
)

// headWatch moves a table's cursor.Head forward, and checks each stretch of positions once.
type headWatch struct {
	current cursor.Head
	next    cursor.Head
	last    int64             // the sequence's value when next was seen
	writers cursor.WriterWait // that were open when next was seen
}

// advanceHead takes one step. It halts polling if two rows share a position.
func (s *Source) advanceHead(ctx context.Context, o *outbox, seen *cursor.Observation) error {
	w := &o.head
	if !w.writers.Started {
		now := seen.Head(&o.read)
		if now.Position <= w.current.Position && seen.Last == w.last {
			return nil
		}
		now.Position = max(now.Position, w.current.Position)
		w.next, w.last = now, seen.Last
	}
	o.auditDue = true
	if ended, err := w.writers.Ended(ctx, s.conn, []uint32{o.OID}); !ended {
		return err
	}
	var reset *cursor.Reset
	err := pinnedsql.OnTable(ctx, s.conn, func(ctx context.Context) (err error) {
		reset, err = o.numbered.CheckHead(ctx, s.conn, w.current, o.read.Done)
		return err
	})
	if err != nil {
		return err
	}
	if reset != nil {
		return s.handleReset(ctx, o, reset, nil)
	}
	*w = headWatch{current: w.next, last: w.last}
	return nil
}
