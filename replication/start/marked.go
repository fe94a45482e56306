package start

import (
	"context"
	"fmt"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
)

// readMarks finds out whether a missing publication is no proof of a first start. A dump of the outbox's
// schema has neither the publication nor the progress table, but it has the setup's mark and the unsent rows.
func (s *Session) readMarks(ctx context.Context, f *Facts) error {
	if f.Publication != nil || f.Slot != nil || f.record.FirstStart || s.cfg.CreateSlot {
		return nil
	}
	err := pgsession.Tx{ReadOnly: true, LockTimeout: 2 * time.Second}.Run(ctx, s.sql, func(ctx context.Context) error {
		tables, err := dbstate.Describe(ctx, s.sql, relationsOf(f.outboxes()), dbstate.Details{Access: true})
		for _, t := range tables {
			if err == nil && !f.restored && t.HasMark(s.cfg.Slot) {
				f.restored, err = t.MayHaveRows(ctx, s.sql, dbstate.AnyRow)
			}
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("find out whether the outbox was relayed before: %w", err)
	}
	return nil
}
