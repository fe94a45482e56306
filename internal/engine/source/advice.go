package source

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/progress"
)

// explainRename replaces the advice to run the setup if the relay may have been renamed. The setup would start after the waiting events.
func (s *Settings) explainRename(ctx context.Context, conn *pgx.Conn, t *Tables, outboxes []uint32) error {
	peers, err := progress.StoreOf(s.Polling).ReadPeers(ctx, conn, outboxes)
	if peers.MayBeRenamed() {
		problem := fmt.Sprintf("relay %s has no progress row in %s", s.Polling.Name, s.Polling.Progress)
		t.Problems = progress.Misconfigured(peers.Explain(problem, repair.RunSetupWithSameOptions()))
	}
	return err
}

// completeAdvice extends an error that ends in a statement to advance the slot. With a progress row,
// the next start would take that for the work of another program.
func (s *stream) completeAdvice(err error) error {
	var advances interface{ AdvisesAdvancingSlot() }
	switch cfg := &s.settings.Replication; {
	case s.progress == nil || !errors.As(err, &advances):
		return err
	case s.settings.Recover:
		return fmt.Errorf("%w\nSlot recovery then sends that transaction's events from the table, except those whose rows were deleted: "+
			"the application must write those again once the relay streams. If a row cannot be read there either, delete it", err)
	default:
		return fmt.Errorf("%w\n\t%s;", err, progress.Store{Table: cfg.Progress, Relay: cfg.Slot}.ForgetLimitSQL())
	}
}
