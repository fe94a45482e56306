package provision

import (
	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/engine/source"
	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
)

// Whether a problem fails the setup or only causes a warning is decided here, both for the plan and for the
// relay's verdict on its result. The setup fails if events would be lost, held back or overtaken. It does not fail
// a deployment that delivers every event in order. A required change that cannot be made always fails it.

// Defect is a kind of problem.
type Defect string

// The defects that the plan finds.
const (
	UnusablePosition Defect = "unusable position column"
	UnusableProgress Defect = "unusable progress table"
	BrokenPruner     Defect = "the pruner cannot work"
)

// The defects in the relay's verdict.
const (
	BrokenRelay             Defect = "the relay stops, or does not work as asked"
	NoReplicationConnection Defect = "the relay polls, because it cannot open a replication connection"
	UnstreamedRows          Defect = "new rows do not reach the slot"
	NoSlotRecovery          Defect = "the relay streams, but cannot poll"
	RetiredTable            Defect = "a progress row belongs to a table that is no longer an outbox"
	UnlistedTable           Defect = "a published table is not listed"
	SuspectedRisk           Defect = "the relay may lose events, or harm another program"
	Harmless                Defect = "harmless"
)

// Circumstances are the facts on which the weight of a defect depends.
type Circumstances struct {
	// Unproven means that the check itself may be the cause: it ran as another role, or waited for a lock.
	Unproven bool
	// NeedsPolling means that the relay cannot simply continue from a slot.
	NeedsPolling bool
	// OwesRows means that a table has rows which the slot may lack, so that only polling can send them.
	OwesRows bool
	// PrunerInUse means that a pruner has run on one of the outboxes.
	PrunerInUse bool
}

// Decision is what the setup does about a defect.
type Decision string

// The decisions.
const (
	Fail   Decision = "fail"
	Warn   Decision = "warn"
	Ignore Decision = "ignore"
)

// Decide is the decision table. The plan leaves its warnings about the relay to the verdict, which finds the same defects.
func Decide(defect Defect, c Circumstances) Decision {
	if c.Unproven {
		return Ignore
	}
	switch defect {
	case BrokenRelay, UnstreamedRows:
		return Fail
	case UnusablePosition, UnusableProgress, NoSlotRecovery: // a stream needs neither positions nor stored progress
		return failIf(c.NeedsPolling || c.OwesRows)
	case BrokenPruner: // the relay works without one
		return failIf(c.PrunerInUse)
	case NoReplicationConnection, RetiredTable, UnlistedTable, SuspectedRisk:
		return Warn
	case Harmless:
		return Ignore
	}
	return Fail
}

func failIf(condition bool) Decision {
	if condition {
		return Fail
	}
	return Warn
}

// Classify returns the defect for one cause of a problem in the relay's verdict. tables may be nil.
func Classify(p source.Problem, cause error, tables *source.Tables) Defect {
	switch {
	case p.Effect == source.KeepsPolling && p.Subject == source.AboutReplication:
		return NoReplicationConnection
	case p.Fails():
		return BrokenRelay
	case p.Effect == source.Incomplete:
		return UnstreamedRows
	case p.Effect == source.Unprotected && tables != nil && tables.Err == nil && tables.Unready == 0:
		return RetiredTable
	case p.Effect == source.Untracked, p.Effect == source.Unprotected:
		return NoSlotRecovery
	case p.Effect == source.Risky:
		return SuspectedRisk
	case errclass.Reason(cause) == repair.ReasonTableUnnamed:
		return UnlistedTable
	}
	return Harmless
}
