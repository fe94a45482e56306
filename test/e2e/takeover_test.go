package e2e_test

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/timed"
)

const waitingMessage = "waiting for the replication slot"

// TestSpareTakesOver runs two relays on one slot. The second says for whom it waits, and goes on when the first is killed,
// or frozen as on a machine that hangs: the server notices that after wal_sender_timeout. When the first one wakes up, it
// must not do any harm.
func TestSpareTakesOver(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name   string
		within time.Duration // an own look at the slot is a second later at most; the rest is for a busy machine
		leave  syscall.Signal
	}{
		{"killed", 10 * time.Second, syscall.SIGKILL},
		{"frozen", proctest.Patience, syscall.SIGSTOP},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			r := newRig(t, setup{})
			r.run(t, `ALTER DATABASE `+r.db.Name+` SET wal_sender_timeout = '3s'`)
			first := r.stream(t)
			rows := r.insert(t, "a", "b")
			r.arrive(t, rows)

			spare := r.launch(t).Listening(t)
			line := spare.Await(t, 0, waitingMessage)
			pid := fmt.Sprint(scalar[int](t, r, `SELECT active_pid FROM pg_replication_slots WHERE slot_name = $1`, r.slot))
			if got, _ := procs.LineField(line.Text, "pid"); got != pid || !strings.Contains(line.Text, `"application_name":"outbox-relay`) {
				t.Errorf("it does not say that it waits for pid %s: %s", pid, line.Text)
			}
			if reason := spare.AwaitRed(t, patience); !strings.Contains(reason, pid) {
				t.Errorf("/readyz of the spare does not name pid %s: %s", pid, reason)
			}

			left := time.Now()
			first.Send(t, test.leave)
			spare.Await(t, 0, "streaming")
			timed.AtMost(t, "the takeover", time.Since(left), test.within)
			rows = append(rows, r.insert(t, "a", "b")...)
			if test.leave == syscall.SIGSTOP {
				mark := first.Mark()
				first.Send(t, syscall.SIGCONT)
				first.Await(t, mark, waitingMessage)
				rows = append(rows, r.insert(t, "a")...)
				first.Stop(t)
			}
			nothingLost(t, r.finish(t, spare, rows))
		})
	}
}
