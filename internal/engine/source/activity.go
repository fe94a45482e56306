package source

import (
	"fmt"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/replication/start"
)

// ActivityKind names work that ends by itself, whichever source carries it out.
type ActivityKind string

// The activities. If several apply, the first is reported.
const (
	SendingExistingRows ActivityKind = "snapshot"
	RecoveringSlot      ActivityKind = "recovery"
	StartingFirstTime   ActivityKind = "first_start"
)

// Activity is the one account of such work, which the log, /readyz, /status and the page all give.
type Activity struct {
	Kind   ActivityKind `json:"kind"`
	Since  time.Time    `json:"since"`
	Cause  string       `json:"cause"`
	Effect string       `json:"effect"` // on consumers
	// CaughtUp reports that the waiting rows are acknowledged, so that only the switch to replication remains.
	CaughtUp bool `json:"caught_up,omitempty"`
}

// Name completes the sentence "The relay is".
func (a *Activity) Name() string {
	switch a.Kind {
	case SendingExistingRows:
		return "relaying a snapshot"
	case RecoveringSlot:
		return "recovering the slot"
	default:
		return "catching up at the first start"
	}
}

func (a *Activity) String() string {
	return fmt.Sprintf("%s, because %s; %s", a.Name(), a.Cause, a.Effect)
}

func snapshotActivity(mode start.SnapshotMode) *Activity {
	return &Activity{
		Kind:   SendingExistingRows,
		Since:  time.Now(),
		Cause:  "the option " + repair.Setting("snapshot.mode", string(mode)) + " asks for the existing rows",
		Effect: "new events follow after them",
	}
}

func joiningActivity() *Activity {
	return &Activity{
		Kind:   SendingExistingRows,
		Since:  time.Now(),
		Cause:  "a table with existing rows has been added",
		Effect: "the new events of all tables follow after those rows",
	}
}

func recoveryActivity(cause progress.RecoveryCause) *Activity {
	problem := progress.DescribeCause(cause)
	if cause == progress.SlotMissing { // the new slot has the same name
		problem = "was missing"
	}
	return &Activity{
		Kind:   RecoveringSlot,
		Since:  time.Now(),
		Cause:  "the replication slot " + problem,
		Effect: "consumers may receive the events since the last checkpoint twice, and miss those whose rows were deleted",
	}
}

func firstStartActivity() *Activity {
	return &Activity{
		Kind:   StartingFirstTime,
		Since:  time.Now(),
		Cause:  "a new slot lacks the rows that were written since the setup",
		Effect: "consumers receive those rows first, except any that were deleted before the slot existed",
	}
}

// activities are those in progress. They outlast a session, so that a failure does not hide them.
type activities struct {
	snapshot, recovery, firstStart *Activity
	caughtUp                       bool // see Activity.CaughtUp
}

func (a activities) current() *Activity {
	for _, activity := range []*Activity{a.snapshot, a.recovery, a.firstStart} {
		if activity != nil {
			current := *activity
			current.CaughtUp = a.caughtUp && activity != a.snapshot
			return &current
		}
	}
	return nil
}

// continued returns an activity if it is in progress. One that was in progress before keeps its start.
func continued(inProgress bool, before, now *Activity) *Activity {
	switch {
	case !inProgress:
		return nil
	case before != nil:
		return before
	}
	return now
}

// Obstacle is what keeps events back until an operator acts.
type Obstacle string

// The obstacles. The reasons of /readyz have the details.
const (
	// StandbyServer means that PostgreSQL waits for a standby server which a setting names.
	StandbyServer Obstacle = "standby_server"
	// StandbyNames means that synchronous_standby_names matches the relay.
	StandbyNames Obstacle = "synchronous_standby_names"
	// ExistingRows means that a new table is withheld until the operator has chosen a snapshot.mode.
	ExistingRows Obstacle = "existing_rows"
	// NewTable means that a new table is withheld until its existing rows can be examined or sent.
	NewTable Obstacle = "new_table"
)
