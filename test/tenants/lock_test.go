package tenants_test

import (
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/printed"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
)

func TestLockedTenantDelaysNoOther(t *testing.T) {
	inBothModes(t, func(t *testing.T, mode string) {
		r := start(t, mode, []string{"t1", "t2"})
		// The events move the sequences, so the relay queries these tables.
		commit := r.lock(r.eventSQL("t1") + "; " + r.eventSQL("t2") + `; LOCK t1.outbox; REINDEX TABLE t2.outbox`)
		for range 3 {
			r.requireFlowing()
		}
		if mode == polling {
			r.relay.AwaitRed(t, deployment.Timeout, "t1.outbox", "backend")
			r.requireFlowing()
		}

		r.relay.Stop(t)
		r.restart()
		r.requireFlowing()
		commit()
		r.write("t1", "t2")
		r.must(r.judge().ExactlyOnce())
	})
}

func TestSlotIsLostWhileATenantIsLocked(t *testing.T) {
	t.Parallel()
	r := start(t, streaming, []string{"t1"})
	r.relay.Stop(t)
	r.write("t1", "public")
	commit := r.lock(`LOCK t1.outbox`)
	r.DropSlot()
	r.restart()
	r.requireFlowing()
	commit()
	r.write("t1")
	r.must(r.judge().ExactlyOnce())
}

// The lock only postpones the check that the table still has its events.
func TestLockDoesNotHideDeletedEventsFromARecovery(t *testing.T) {
	t.Parallel()
	r := start(t, streaming, []string{"t1"})
	r.relay.Stop(t)
	r.write("t1")
	commit := r.lock(`TRUNCATE t1.outbox`)
	r.DropSlot()
	r.restart()
	r.requireFlowing()
	commit()
	const exitOperator = 3
	r.relay.MustEnd(t, exitOperator, "the last checkpointed row of t1.outbox was deleted")
	r.restart()
	r.relay.MustEnd(t, exitOperator, "the last checkpointed row of t1.outbox was deleted")

	line, err := r.relay.WaitLog(r.Context(), 0, procs.Contains("could miss events"))
	r.must(err)
	message, _ := procs.LineField(line.Text, "error")
	r.Exec(printed.SQL(t, message) + `DELETE FROM audit.ledger WHERE key = 't1' AND body ->> 'version' = '3'`)
	r.restart()
	r.write("t1")
	r.must(r.judge().AtLeastOnce())
}
