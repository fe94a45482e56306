package database_test

import (
	"strings"
	"syscall"
	"testing"
)

// The warning is the documented sign of lost events, and another relay's turn loses none.
func TestFormerLeaderDoesNotWarnAboutItsStandbysProgress(t *testing.T) {
	t.Parallel()
	r := newRig(t, outboxTable)
	first := r.stream(t)
	r.insert(t, "r1")
	r.records(t, "r1")
	r.awaitConfirmed(t)
	second := r.launch(t)
	second.Await(t, 0, "waiting for the replication slot")

	first.Send(t, syscall.SIGSTOP)
	r.db.Exec(t, `SELECT pg_terminate_backend(active_pid) FROM pg_replication_slots WHERE database = current_database()`)
	second.Await(t, 0, "streaming")
	mark := first.Mark()
	first.Send(t, syscall.SIGCONT)
	first.Await(t, mark, "waiting for the replication slot")
	r.insert(t, "r2")
	r.records(t, "r2")
	second.Stop(t)

	r.insert(t, "r3")
	r.records(t, "r3")
	first.Stop(t)
	if log := first.Stderr(); strings.Contains(log, "advanced by another client") {
		t.Errorf("a false warning:\n%s", log)
	}
}
