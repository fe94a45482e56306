package verify_test

import (
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/verify"
	"github.com/outbox-relay/outbox-relay/replication"
	"github.com/outbox-relay/outbox-relay/schema"
)

type failingHandler struct {
	replication.Handler
	*countdown
}

func (h failingHandler) Relation(*schema.Relation) (bool, error)       { return true, h.next() }
func (h failingHandler) Begin(replication.Begin) error                 { return h.next() }
func (h failingHandler) Insert(*schema.Relation, []schema.Datum) error { return h.next() }
func (h failingHandler) Commit(replication.Commit) error               { return h.next() }
func (failingHandler) Flush()                                          {}

// After a successful replay, a redrive closes every dead letter of its plan.
func TestReplayFailsIfItEndsBeforeItsLastRow(t *testing.T) {
	t.Parallel()
	o := newOutboxes(t)
	o.Exec(t, `UPDATE outbox_relay SET fresh = false, done = 2;
		UPDATE outbox_relay SET state = '{"dead": "{[1,3)}"}' WHERE outbox = 'a'::regclass`)
	failEachRequest(t, func(c *countdown) error {
		redrive, err := verify.NewRedrive(t.Context(), newDeadLetterModel().config(oneChunk))
		if err != nil {
			t.Fatal(err)
		}
		database := o.open(t)
		plan, err := redrive.Plan(t.Context(), database)
		if err != nil || plan.DeadLetters != 2 {
			t.Fatalf("got the plan %+v and the error %v, want two dead letters", plan, err)
		}
		return database.Replay(plan).Run(t.Context(), failingHandler{countdown: c})
	})
}
