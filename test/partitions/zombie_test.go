package partitions_test

import (
	"syscall"
	"testing"
)

// These tests leave records in the former leader's kernel. The standby sends newer events of the same keys, the writers
// stop, and the network heals.

func TestIsolatedLeaderSendsNothingLater(t *testing.T) {
	forEach(t, allVariants, func(tr *trial) {
		overtake(tr, func(leader *program) { tr.cut(leader.host, both, postgres) })
	})
}

func TestKilledLeaderSendsNothingLater(t *testing.T) {
	forEach(t, bothModes, func(tr *trial) {
		overtake(tr, func(leader *program) { leader.Kill(tr.t) })
	})
}

func TestStoppedLeaderSendsNothingLater(t *testing.T) {
	forEach(t, bothModes, func(tr *trial) {
		overtake(tr, func(leader *program) { leader.Send(tr.t, syscall.SIGTERM) })
	})
}

func TestTerminatedSessionSendsNothingLater(t *testing.T) {
	forEach(t, []variant{streaming}, func(tr *trial) {
		overtake(tr, func(*program) { tr.Exec(`SELECT pg_terminate_backend(active_pid) FROM pg_replication_slots`) })
	})
}

func overtake(tr *trial, depose func(leader *program)) {
	leader := tr.startLeader()
	tr.startStandby()
	tr.cut(leader.host, outbound, tr.lab.brokers...)
	tr.awaitWrites()
	depose(leader)
	tr.awaitWrites()
	tr.stopWriting()
	tr.AwaitDelivery()
	tr.finish(leader)
}
