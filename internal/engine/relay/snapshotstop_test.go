package relay_test

import (
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/engine/relay"
	"github.com/outbox-relay/outbox-relay/replication/start"
)

// Every row that was read is acknowledged, but the next start sends them all again.
func TestStopDuringASnapshotAnnouncesDuplicates(t *testing.T) {
	t.Parallel()
	r := newRig(t, outboxTable)
	r.fill(t, 1, 20_000)
	startBroker := r.later(t)
	r.replication.Snapshot = start.Initial
	run := r.start(t)
	run.reach(t, "outbox_relay_snapshot_rows_total", 1024)
	run.cancel()
	run.log.await(t, `"message":"stopping"`)
	startBroker()
	if err := run.wait(t); relay.ExitCode(err) != 4 {
		t.Errorf("exit code %d, want 4: %v", relay.ExitCode(err), err)
	}
	run.log.await(t, "snapshot interrupted")
}
