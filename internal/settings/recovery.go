package settings

import (
	"errors"
	"fmt"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/config/options"
	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/replication/start"
)

func (s *Settings) declareRecovery(g *options.Group) {
	g.Bool(&s.Relay.Recover, "slot.recover", false,
		"if the slot is lost, send the missing events from the outbox table and create a new slot, which works only if every writer keeps its rows; on by default where -setup or -slot.recover -print-ddl has set it up")
}

// checkRecovery rejects options with which a recovery could not be complete.
func (s *Settings) checkRecovery() error {
	if !s.Relay.Recover {
		return nil
	}
	if s.Relay.Replication.Messages.Enabled() {
		return errors.New("slot.recover: logical decoding messages exist only in the WAL and cannot be recovered from a table; " +
			"remove " + repair.Option("slot.recover") + ", or relay the messages through a separate slot")
	}
	if mode := s.Relay.Replication.Snapshot; mode == start.WhenNeeded {
		return fmt.Errorf("slot.recover: conflicts with snapshot.mode %s, which replaces a lost slot by resending the whole table; remove one of the two options", mode)
	}
	return nil
}

// resolveRecovery lets the database decide on slot recovery, unless an option does.
func (s *Settings) resolveRecovery(given bool) error {
	r := &s.Relay
	switch {
	case !s.hasProgressTable():
		r.RecoverOffBy = repair.Setting("progress.table", progress.NoTable)
	case given:
		r.RecoverDeclined = !r.Recover
		r.RecoverOffBy = repair.Setting("slot.recover", "false")
	case r.Replication.Messages.Enabled():
		r.RecoverOffBy = repair.Option("message.prefix.*")
	case r.Replication.Snapshot == start.WhenNeeded:
		r.RecoverOffBy = repair.Setting("snapshot.mode", "when_needed")
	case r.DropSlotOnStop:
		r.RecoverOffBy = repair.Option("slot.drop.on.stop")
	}
	r.RecoverIfSetUp = r.RecoverOffBy == ""
	return nil
}
