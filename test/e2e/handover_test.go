package e2e_test

import (
	"context"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/outbox-relay/outbox-relay/test/harness/pooler"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

const (
	unreachableMessage = "cannot reach all Kafka brokers; a standby relay that can will take over"
	deferringMessage   = "standby cannot reach all Kafka brokers, so it lets other relays take over first"
)

// clientFilter is a broker's listener that closes the connections of one client.id.
type clientFilter struct {
	net.Listener
	rejected atomic.Pointer[string]
}

type filteredConn struct {
	net.Conn
	filter *clientFilter
}

func (f *clientFilter) Accept() (net.Conn, error) {
	conn, err := f.Listener.Accept()
	return &filteredConn{Conn: conn, filter: f}, err
}

func (c *filteredConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if id := c.filter.rejected.Load(); id != nil && strings.Contains(string(p[:n]), *id) {
		return 0, net.ErrClosed
	}
	return n, err
}

// pair is a leader and a standby, which the broker can reject separately.
type pair struct {
	*rig
	broker  *clientFilter
	leader  *proctest.Relay
	standby *proctest.Relay
}

// The client ids of a pair.
const (
	bothClients   = "client-of-"
	leaderClient  = bothClients + "leader"
	standbyClient = bothClients + "standby"
)

func newPair(t *testing.T, mode string) *pair {
	t.Helper()
	p := &pair{broker: &clientFilter{}}
	p.rig = newRig(t, setup{plain: true, fake: []kfake.Opt{kfake.ListenFn(func(network, address string) (_ net.Listener, err error) {
		p.broker.Listener, err = net.Listen(network, address)
		return p.broker, err
	})}})
	if mode == "polling" {
		ddl := p.launch(t, "-mode", mode, "-print-ddl")
		ddl.MustEnd(t, 0)
		for statement := range strings.SplitSeq(ddl.Stdout(), "\n\n") {
			p.db.Exec(t, statement)
		}
	}
	args := []string{"-mode", mode, "-client.id"}
	if mode == "polling" { // signals must work without a session of their own
		args = append([]string{"-database.url", pooler.Start(t, p.server)(p.db.Name)}, args...)
	}
	p.leader = p.stream(t, append(args, leaderClient)...)
	p.leader.AwaitReady(t)
	p.standby = p.launch(t, append(args, standbyClient)...).Listening(t)
	p.standby.AwaitStatus(t, "it is a standby", func(s proctest.Status) bool { return s.State == "waiting_for_slot" })
	return p
}

func (p *pair) reject(client string) { p.broker.rejected.Store(&client) }

func (p *pair) requireNoTakeover(t *testing.T) {
	t.Helper()
	if strings.Contains(p.standby.Stderr()+p.standby.Stdout(), `"message":"streaming"`) {
		t.Error("the standby took over")
	}
}

func TestLeaderWithoutKafkaHandsOver(t *testing.T) {
	t.Parallel()
	for _, mode := range []string{"replication", "polling"} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			p := newPair(t, mode)
			rows := p.insert(t, "a", "b")
			p.arrive(t, rows)
			p.leader.AwaitUnacked(t, 0)

			p.reject(leaderClient)
			rows = append(rows, p.insert(t, "a", "b")...)
			if line := p.leader.Await(t, 0, unreachableMessage); !strings.Contains(line.Text, p.bootstrap) {
				t.Errorf("the log does not name the broker: %s", line.Text)
			}
			p.arrive(t, rows)
			p.leader.AwaitStatus(t, "it is a standby", func(s proctest.Status) bool { return s.State == "waiting_for_slot" })
			if strings.Contains(p.standby.Stderr()+p.standby.Stdout(), "expired lease") {
				t.Error("the leader did not release its lease")
			}
			p.leader.Stop(t)
			once(t, p.finish(t, p.standby, rows))
		})
	}
}

func TestKafkaOutageCausesNoTakeover(t *testing.T) {
	t.Parallel()
	p := newPair(t, "replication")
	p.reject(bothClients)
	rows := p.insert(t, "a", "b")
	p.leader.Await(t, 0, unreachableMessage)

	// The outage ends for the standby first. One offer is not enough.
	p.reject(leaderClient)
	wait.Until(t, patience, "the standby offers a takeover", func(context.Context) error {
		offers := scalar[int](t, p.rig, `SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND query LIKE '%pg_sleep(2)%' AND pid <> pg_backend_pid()`)
		if offers == 0 {
			return fmt.Errorf("%d offers", offers)
		}
		return nil
	})
	p.broker.rejected.Store(nil)
	p.leader.Await(t, 0, "no takeover is needed any more")
	p.requireNoTakeover(t)
	p.standby.Stop(t)
	once(t, p.finish(t, p.leader, rows))
}

func TestStandbyWithoutKafkaDefers(t *testing.T) {
	t.Parallel()
	for _, mode := range []string{"replication", "polling"} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			p := newPair(t, mode)
			p.reject(standbyClient)
			p.leader.Stop(t)
			p.standby.Await(t, 0, deferringMessage)
			restarted := p.stream(t, "-mode", mode)
			rows := p.insert(t, "a", "b")
			p.arrive(t, rows)
			p.requireNoTakeover(t)

			restarted.Stop(t)
			p.standby.Await(t, 0, "streaming") // alone, it leads after all
			p.broker.rejected.Store(nil)
			nothingLost(t, p.finish(t, p.standby, append(rows, p.insert(t, "a")...)))
		})
	}
}
