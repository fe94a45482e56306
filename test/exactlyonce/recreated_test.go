package exactlyonce_test

import (
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/load"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// Reloading a schema with its fixtures starts the positions again, under the same table name.
func TestIdenticalEventInRecreatedTableIsSent(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct{ before, after, dropped string }{
		"polled":                       {polling, polling, "outbox"},
		"recovered":                    {replication, replication, "outbox"},
		"polled after it was streamed": {replication, polling, "outbox, outbox_relay"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRig(t, setup{manual: true, mode: tt.before})
			if tt.before == replication {
				r.enableRecovery(t)
			}
			p := r.start(t, "-slot.create")
			r.insertNamed(t, "locked", "open")
			r.requireNamed(t, "locked", "open")
			r.awaitDone(t, 2)
			p.Stop(t)

			r.db.Exec(t, `DROP TABLE `+tt.dropped)
			must(t, load.CreateTable(wait.Context(t, waitTimeout), r.db.DSN))
			if tt.before != tt.after {
				r.dropSlot(t)
			}
			if tt.after == polling {
				r.applyDDL(t)
			} else {
				r.enableRecovery(t)
			}
			r.insertNamed(t, "locked", "last")
			if tt.after == replication {
				r.db.Exec(t, `ALTER PUBLICATION outbox_relay ADD TABLE outbox`)
			}
			r.start(t, "-mode", tt.after)
			r.requireNamed(t, "locked", "open", "locked", "last")
		})
	}
}

func (r *rig) enableRecovery(t *testing.T) {
	t.Helper()
	r.applyDDL(t, "-mode=replication", "-slot.recover")
	r.args = append(r.args, "-slot.recover")
}
