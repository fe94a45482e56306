package e2e_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/timed"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

func TestTwelveRelaysShareTwoWalsenders(t *testing.T) {
	t.Parallel()
	const (
		relays       = 12
		promised     = 2 * time.Second
		oneWalsender = `(SELECT count(*) = 1 FROM pg_stat_replication)`
	)
	server := pgtest.New(t, pgserver.Config{Settings: map[string]string{"max_wal_senders": "2", "max_connections": "100"}})
	r := newRig(t, setup{server: server, plain: true})
	leader := r.stream(t)
	var standbys []*proctest.Relay
	for range relays - 1 {
		standby := r.launch(t).Listening(t)
		standby.Await(t, 0, waitingMessage)
		standbys = append(standbys, standby)
	}
	rows := r.insert(t, "a", "b")
	for _, leave := range []syscall.Signal{syscall.SIGKILL, syscall.SIGTERM, syscall.SIGKILL} {
		r.arrive(t, rows)
		pid := scalar[string](t, r, `SELECT active_pid::text FROM pg_replication_slots WHERE slot_name = $1`, r.slot)
		for _, standby := range standbys {
			if _, err := standby.WaitLog(wait.Context(t, patience), 0, procs.All(procs.Field("message", waitingMessage), procs.Field("pid", pid))); err != nil {
				t.Fatal(err)
			}
		}
		wait.Until(t, patience, "only the leader has a walsender", r.holds(oneWalsender))
		left := time.Now()
		leader.Send(t, leave)
		wait.Until(t, patience, "a standby takes over", func(context.Context) error {
			next := slices.IndexFunc(standbys, func(p *proctest.Relay) bool {
				return slices.ContainsFunc(strings.Split(p.Stderr(), "\n"), proctest.StreamsFromSlot)
			})
			if next < 0 {
				return errors.New("none streams")
			}
			leader = standbys[next]
			standbys = slices.Delete(standbys, next, next+1)
			return nil
		})
		timed.AtMost(t, "the takeover", time.Since(left), promised)
		rows = append(rows, r.insert(t, "a", "b")...)
	}
	for _, standby := range standbys {
		standby.Stop(t)
		if log := standby.Stderr(); strings.Contains(log, repair.ReasonTooManyConnections) {
			t.Errorf("a standby has complained about the rush for the walsenders:\n%s", log)
		}
	}
	nothingLost(t, r.finish(t, leader, rows))
}
