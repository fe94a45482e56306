package start

import (
	"context"
	"fmt"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/replication"
)

// readPeers reads what the advice for a missing slot depends on.
func (s *Session) readPeers(ctx context.Context, f *Facts) error {
	if f.Slot != nil || s.cfg.sharded() {
		return nil
	}
	var outboxes []uint32
	for _, t := range f.outboxes() {
		outboxes = append(outboxes, t.OID)
	}
	return pgsession.Tx{ReadOnly: true, LockTimeout: 2 * time.Second}.Run(ctx, s.sql, func(ctx context.Context) (err error) {
		f.peers, err = s.cfg.store().ReadPeers(ctx, s.sql, outboxes)
		return err
	})
}

// missingSlot explains a slot that may not be created. A new slot skips the waiting events, so that remedy
// comes last, and is left out if the relay is known to have run.
func (j *judge) missingSlot() error {
	const reason = "slot_missing"
	missing := fmt.Sprintf("replication slot %q does not exist", j.cfg.Slot)
	switch {
	case j.memory.HadSlot || j.peers.HasRun() || j.record.Limit != 0 || j.commentIs(j.cfg, ""):
		return j.sendAgain(reason, "%s: it was dropped, or lost in a failover or restore, and events may be missing in Kafka", missing)
	case j.peers.HasOthers() && !j.peers.IsSetUp():
		return replication.Human.Problem(reason, "%w", j.peers.Explain(missing, progress.OwnPublicationAdvice()))
	case j.peers.MayBeRenamed():
		return replication.Human.Problem(reason, "%w", j.peers.Explain(missing, j.firstStartAdvice()))
	}
	if j.cfg.Tables.None {
		return j.sendAgain(reason, "%s. If this is the first start, add %s once. If the messages were read through another slot, name that one in %s. "+
			"Otherwise events may be missing in Kafka", missing, repair.Setting("slot.create", "true"), repair.Option("slot.name"))
	}
	remedy := j.sendAgain(reason, "%s. If the outbox was read through another slot, name that one in %s. "+
		"If the slot was dropped, or lost in a failover or restore, events may be missing in Kafka", missing, repair.Option("slot.name"))
	remedy.Then += ". If this is the first start, nothing needs recovering: " + j.firstStartAdvice()
	return remedy
}

func (j *judge) firstStartAdvice() string {
	if sql := j.peers.FirstStartSQL(); sql != "" && !j.cfg.Messages.Enabled() {
		return "begin with the events since the setup by running " + sql + ";"
	}
	return "add " + repair.Setting("slot.create", "true") + " once, which skips the events written so far"
}
