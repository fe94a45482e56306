package partitions_test

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/judge"
	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
)

// While the synchronous standby is unreachable, commits are in the WAL but not visible.
func TestSynchronousStandbyIsCutOff(t *testing.T) {
	forEach(t, allVariants, func(tr *trial) {
		replica := tr.startSynchronousStandby()
		leader, standby := tr.startLeader(), tr.startStandby()
		mark := leader.Mark()
		tr.cut(replica, both, postgres)
		awaitNotReady := tr.throughout(notReadyBound, longFault, notReady(leader))
		awaitFault := tr.throughout(0, longFault, notReady(standby))
		awaitNotReady()
		awaitFault()
		records := tr.Consumer.Records()
		if invisible := judge.Judge(tr.Committed(), records).Foreign; len(invisible) > 0 {
			tr.t.Errorf("%d events were sent before their transaction was visible", len(invisible))
		}
		tr.requireWarning(leader, mark, `synchronous`)
		tr.heal()
		tr.finish(leader)
	})
}

// startSynchronousStandby runs pg_receivewal, which confirms WAL as a standby server does.
func (tr *trial) startSynchronousStandby() *host {
	tr.t.Helper()
	binaries, err := pgserver.FindComplete(tr.Context(), tr.Server.Major())
	tr.must(err)
	h := tr.newHost()
	proctest.StartProgram(tr.t, procs.Config{Path: "nsenter", Args: h.enter(filepath.Join(binaries.Dir, "pg_receivewal"),
		"--synchronous", "--directory", tr.t.TempDir(), "--dbname", tr.databaseURL("postgres"))})
	tr.Exec(`ALTER SYSTEM SET synchronous_standby_names = 'pg_receivewal'`)
	tr.Exec(`SELECT pg_reload_conf()`)
	tr.Await(fmt.Sprintf(`SELECT EXISTS (SELECT FROM pg_stat_replication WHERE client_addr = '%s' AND sync_state = 'sync')`, h.addr))
	return h
}
