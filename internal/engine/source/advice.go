package source

import (
	"errors"
	"fmt"

	"github.com/outbox-relay/outbox-relay/internal/progress"
)

// completeAdvice extends an error that ends in a statement to advance the slot. With a progress row,
// the next start would take that for the work of another program.
func (s *stream) completeAdvice(err error) error {
	var advances interface{ AdvisesAdvancingSlot() }
	switch cfg := &s.settings.Replication; {
	case s.progress == nil || !errors.As(err, &advances):
		return err
	case s.settings.Recover:
		return fmt.Errorf("%w\nSlot recovery then sends that transaction's events from the table. If a row cannot be read there either, delete it", err)
	default:
		return fmt.Errorf("%w\n\t%s;", err, progress.Store{Table: cfg.Progress, Relay: cfg.Slot}.ForgetLimitSQL())
	}
}
