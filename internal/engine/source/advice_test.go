package source

import (
	"errors"
	"fmt"
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/replication"
	"github.com/outbox-relay/outbox-relay/replication/checkpoint"
	"github.com/outbox-relay/outbox-relay/test/harness/printed"
)

func TestIncidentMessages(t *testing.T) {
	t.Parallel()
	var advance error = &replication.AdvanceError{Procedure: &repair.Procedure{
		Cause: errors.New("a row is too large"),
		Steps: []repair.Step{
			repair.Do("Stop all relays of this slot"),
			repair.Run("To move the slot past the transaction", "SELECT pg_replication_slot_advance('outbox_relay', '0/101')"),
		},
		Link: repair.UndecodableSlotGuide,
	}}
	unreadable := fmt.Errorf(`read from slot "outbox_relay": %w`, advance)
	complete := func(session *checkpoint.Session, recovers bool) error {
		s := &stream{progress: session, settings: Settings{Recover: recovers}}
		s.settings.Replication.Slot = "outbox_relay"
		s.settings.Replication.Progress = dbstate.Name{Schema: "public", Table: "outbox_relay"}
		return s.completeAdvice(unreadable)
	}
	for name, err := range map[string]error{
		"skip-without-progress-row": complete(nil, false),
		"skip-without-recovery":     complete(&checkpoint.Session{}, false),
		"skip-with-recovery":        complete(&checkpoint.Session{}, true),
		"publication-dropped":       droppedPublication("outbox_relay", "CREATE PUBLICATION outbox_relay FOR TABLE public.outbox"),
	} {
		printed.Golden(t, name, err.Error())
	}
}
