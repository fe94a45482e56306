package partitions_test

import (
	"net/http"
	"syscall"
	"testing"
)

// namesPostgres matches a message that says which side is unreachable.
const namesPostgres = `PostgreSQL|` + string(postgres)

func TestLeaderLosesPostgres(t *testing.T) {
	forEachDirection(t, func(tr *trial, d direction) {
		leader := tr.startLeader()
		tr.startStandby()
		mark := leader.Mark()
		tr.cut(leader.host, d, postgres)
		awaitFault := tr.throughout(notReadyBound, longFault, notReady(leader))
		tr.awaitWrites()
		tr.requireDelivery(postgresTakeoverBound)
		tr.requireBackendsEnd(leader.host)
		awaitFault()
		tr.requireWarning(leader, mark, namesPostgres)
		tr.finish(leader)
	})
}

func TestStandbyLosesPostgres(t *testing.T) {
	forEach(t, bothModes, func(tr *trial) {
		leader, standby := tr.startLeader(), tr.startStandby()
		// A backend gets its network timeouts from the relay's first statements, so the cut must not hit a connection that is just opening.
		tr.eventually("the standby has opened its connection for signals", tr.holds(`SELECT EXISTS (SELECT FROM pg_stat_activity
			WHERE client_addr = '`+string(standby.host.addr)+`' AND query LIKE 'SELECT NOT %pg_try_advisory_xact_lock%')`))
		mark := standby.Mark()
		tr.cut(standby.host, both, postgres)
		awaitLeader := tr.throughout(0, longFault, responds(leader, "/readyz", http.StatusOK))
		awaitStandby := tr.throughout(postgresTakeoverBound, longFault, responds(standby, "/availablez", http.StatusServiceUnavailable))
		tr.requireBackendsEnd(standby.host)
		awaitLeader()
		awaitStandby()
		tr.requireWarning(standby, mark, namesPostgres)
		tr.must(tr.finish(standby).ExactlyOnce())
	})
}

// The leader vanishes after an UPDATE of its progress row: a checkpoint, or the release of the lease.
func TestLeaderVanishesWithRowLock(t *testing.T) {
	forEach(t, allVariants, func(tr *trial) {
		leader := tr.startLeader()
		tr.startStandby()
		tr.cutAfter(postgres, leader.host.addr, "UPDATE 1", func() {
			if tr.polling {
				leader.Send(tr.t, syscall.SIGTERM)
			}
		})
		tr.awaitWrites()
		tr.within(lockBound, "it holds no row lock", tr.holds(`SELECT NOT EXISTS (
			SELECT FROM pg_stat_activity WHERE client_addr = '`+string(leader.host.addr)+`' AND backend_xid IS NOT NULL)`))
		tr.requireDelivery(postgresTakeoverBound)
		if !tr.polling { // a recovery needs the row
			tr.DropSlot()
			tr.awaitWrites()
			tr.AwaitDelivery()
		}
		tr.requireBackendsEnd(leader.host)
		tr.must(leader.Proc.Kill())
		tr.finish(leader)
	})
}
