package check

import (
	"context"
	"errors"
	"fmt"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/engine/source"
	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/internal/progress/checkpoint"
	"github.com/outbox-relay/outbox-relay/replication"
	"github.com/outbox-relay/outbox-relay/replication/polling"
	"github.com/outbox-relay/outbox-relay/replication/start"
)

// failover reports whether delivery would continue without a gap if the slot were lost.
func (n *notes) failover(ctx context.Context) {
	const check = "failover"
	f := n.facts
	switch {
	case n.Recover && n.state.Recorded == polling.Streams && !n.state.SlotRecorded:
		n.fail(check, progress.StoreOf(n.Polling).NotMigrated())
	case n.Mode == polling.Polls:
		n.judge(check, n.recoveryBeforePolling(ctx), "delivery survives a failover: polling stores its progress in the database and needs no slot")
	case n.Recover:
		n.recovery(ctx)
		if f != nil && n.usesFailoverSlot(f) {
			n.standbysAvailable(f)
		}
	case f == nil:
	case n.usesFailoverSlot(f):
		n.failoverSlot(f)
	case n.Replication.Messages.Enabled() || n.Replication.Shard.Count > 1:
		n.warn(check, "", "delivery would not survive a failover that loses the slot; with logical messages or shards, "+
			"that requires -slot.failover and PostgreSQL 17 or later")
	case n.dueSetup() != nil: // a new outbox gets slot recovery
	default:
		consequence := "exit with code 3"
		if n.Replication.Snapshot == start.WhenNeeded {
			consequence = "resend the whole table (-snapshot.mode when_needed, which -slot.recover replaces)"
		}
		changes := []Option{{Name: "slot.recover", Value: "true"}}
		if n.Replication.Snapshot == start.WhenNeeded {
			changes = append(changes, Option{Name: "snapshot.mode", Value: string(start.Initial)})
		}
		n.add(Finding{
			Check:   check,
			Level:   Warning,
			Message: "delivery would not survive a failover or upgrade that loses the slot: the relay would " + consequence,
			Repair:  n.setupCommand(changes...),
			Then:    "restart the relay with -slot.recover",
			Setup:   &repair.Setup{Recover: true},
		})
	}
}

// unprotected reports what keeps a streaming relay from storing its progress. That does not stop delivery.
func (n *notes) unprotected(check string, err error) {
	from := len(n.found)
	n.lenient = true
	n.fail(check, err)
	n.lenient = false
	for i := from; i < len(n.found); i++ {
		n.found[i].Message = "the relay would stream, but is not protected against a lost or replaced slot: " + n.found[i].Message
	}
}

// continuity warns if the relay has nowhere to record how far it has confirmed its slot.
func (n *notes) continuity() {
	if n.Mode == polling.Polls || n.state.SlotRecorded || n.facts == nil || n.dueSetup() != nil {
		return
	}
	f := Finding{Check: "continuity", Level: Warning}
	f.Message = fmt.Sprintf("without a row in %s, the relay cannot detect that another program replaced or advanced slot %q, "+
		"and the skipped events would be lost silently", n.Polling.Progress, n.Replication.Slot)
	if n.Replication.Shard.Count <= 1 {
		f.Repair, f.Setup = n.setupCommand(), &repair.Setup{}
	}
	n.add(f)
}

// recoveryBeforePolling returns why a relay would exit before it has switched to polling, or nil.
func (n *notes) recoveryBeforePolling(ctx context.Context) error {
	if !n.Recover || n.state.Recorded != polling.Streams {
		return nil
	}
	if err := n.checkRecovery(ctx); replication.ClassOf(err) == replication.Human {
		return err
	}
	return nil
}

// streamsWithoutRecovery reports whether a start would stream although the setup of slot recovery is incomplete.
func (n *notes) streamsWithoutRecovery(ctx context.Context) bool {
	if first(n.found) != 0 || source.Decide(n.state) != source.StreamAndCheckpoint || n.state.Slot != source.SlotUsable {
		return false
	}
	recovers, err := checkpoint.WouldRecover(ctx, *n.Polling)
	return !recovers || err != nil // a relay that cannot record a recovery streams on
}

func (n *notes) checkRecovery(ctx context.Context) error {
	config := *n.Polling
	config.Recover = true
	return polling.CheckRecovery(ctx, config)
}

// recovery checks the setup and the checkpoint of -slot.recover.
func (n *notes) recovery(ctx context.Context) {
	const check = "failover"
	switch err := n.checkRecovery(ctx); {
	case err == nil:
		n.ok(check, "delivery survives a failover: -slot.recover would send the missing events from the table")
	case replication.ClassOf(err) == replication.Configuration && n.streamsWithoutRecovery(ctx):
		n.unprotected(check, err)
	case replication.ClassOf(err) == replication.Configuration, replication.ClassOf(err) == replication.Human:
		n.fail(check, err)
	case source.Decide(n.state) == source.Recover:
		n.fail(check, replication.Human.Problem(repair.ReasonSlotLost, "the slot is lost and cannot be recovered: %w", err))
	case errors.Is(err, polling.ErrNoCheckpoint):
		n.warn(check, "", "-slot.recover is set up, but %v", err)
	default:
		n.warnAbout(check, fmt.Errorf("delivery would not survive a failover: %w", err))
	}
}
