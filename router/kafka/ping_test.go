package kafka_test

import (
	"context"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/outbox-relay/outbox-relay/test/harness/faultproxy"
)

// pingedCluster returns three brokers, and a producer that has learned them from the first.
func pingedCluster(t *testing.T) (*cluster, *rig) {
	t.Helper()
	c := newCluster(t, kfake.NumBrokers(3))
	cfg := c.config()
	cfg.BootstrapServers, cfg.RequestTimeout = c.Addrs()[:1], deadline
	r := newRig(t, cfg)
	if err := r.Ping(t.Context()); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the connections are closed", func() bool { return !slices.ContainsFunc(c.links, isUsed) })
	return c, r
}

func isUsed(link *faultproxy.Proxy) bool { return link.Connections() > 0 }

// If their timeouts added up, a standby that is cut off would pass /availablez for ten seconds per broker.
func TestPingWaitsForSilentBrokersTogether(t *testing.T) {
	t.Parallel()
	c, r := pingedCluster(t)
	for _, link := range c.links {
		link.SetBoth(faultproxy.Faults{Stall: true})
	}
	const beforeTheFirstTimeout = 9 * time.Second
	ctx, cancel := context.WithTimeout(t.Context(), beforeTheFirstTimeout)
	defer cancel()
	result := make(chan error, 1)
	go func() { result <- r.Ping(ctx) }()
	eventually(t, "every broker is tried", func() bool {
		return ctx.Err() != nil || !slices.ContainsFunc(c.links, func(link *faultproxy.Proxy) bool { return !isUsed(link) })
	})
	if ctx.Err() != nil {
		t.Error("a broker was not tried while the first was silent")
	}
	cancel()
	if <-result == nil {
		t.Error("Ping succeeded without any response")
	}
}

func TestPingAcceptsASlowBrokerAmongSilentOnes(t *testing.T) {
	t.Parallel()
	for name, slow := range map[string]int{"bootstrap server": 0, "learned broker": 2} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, r := pingedCluster(t)
			for _, link := range c.links {
				link.SetBoth(faultproxy.Faults{Stall: true})
			}
			c.links[slow].SetBoth(faultproxy.Faults{Delay: 200 * time.Millisecond})
			if err := r.Ping(t.Context()); err != nil {
				t.Error(err)
			}
		})
	}
}

// advertise makes every broker list only these addresses.
func (c *cluster) advertise(addrs []string) {
	c.ControlKey(int16(kmsg.Metadata), func(req kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		resp := req.ResponseKind().(*kmsg.MetadataResponse)
		for id, addr := range addrs {
			at := netip.MustParseAddrPort(addr)
			resp.Brokers = append(resp.Brokers, kmsg.MetadataResponseBroker{NodeID: int32(id), Host: at.Addr().String(), Port: int32(at.Port())})
		}
		return resp, nil, true
	})
}

// A rollout would stop a working leader for a standby that reaches only its bootstrap server.
func TestPingNeedsOneListedBroker(t *testing.T) {
	t.Parallel()
	c := newCluster(t, kfake.NumBrokers(3))
	c.advertise(c.Addrs()[1:])
	cfg := c.config()
	cfg.BootstrapServers, cfg.RequestTimeout = c.Addrs()[:1], deadline
	r := newRig(t, cfg)

	c.links[1].SetBoth(faultproxy.Faults{Stall: true})
	const beforeTheFirstTimeout = 9 * time.Second
	ctx, cancel := context.WithTimeout(t.Context(), beforeTheFirstTimeout)
	defer cancel()
	if err := r.Ping(ctx); err != nil || ctx.Err() != nil {
		t.Errorf("with one silent broker: %v, context: %v", err, ctx.Err())
	}

	c.links[1].SetBoth(faultproxy.Faults{})
	c.links[1].Refuse(true)
	if err := r.Ping(t.Context()); err != nil {
		t.Errorf("with one broker down: %v", err)
	}

	c.links[2].Refuse(true)
	if err := r.Ping(t.Context()); err == nil || !containsAll(err.Error(), "advertised.listeners", c.Addrs()[1], c.Addrs()[2]) {
		t.Errorf("with no listed broker: %v", err)
	}
}

// A broker with max.connections.per.ip may have room for only one more connection from the standby's host.
func TestPingClosesTheBootstrapConnectionBeforeTheNextLogin(t *testing.T) {
	t.Parallel()
	c := newCluster(t, kfake.NumBrokers(2))
	c.advertise(c.Addrs()[1:])
	cfg := c.config()
	cfg.BootstrapServers, cfg.RequestTimeout = c.Addrs()[:1], deadline
	r := newRig(t, cfg)

	bootstrap, listed := c.links[0], c.links[1]
	listed.SetBoth(faultproxy.Faults{Stall: true})
	result := make(chan error, 1)
	go func() { result <- r.Ping(t.Context()) }()
	eventually(t, "only the listed broker has a connection", func() bool { return isUsed(listed) && !isUsed(bootstrap) })
	listed.SetBoth(faultproxy.Faults{})
	if err := <-result; err != nil {
		t.Errorf("the bootstrap connection stayed open until the next login failed: %v", err)
	}
}

// Each listener of a cluster lists its own addresses, and a relay may reach only those of one.
func TestPingTriesTheListOfEachBootstrapServer(t *testing.T) {
	t.Parallel()
	misleading := newCluster(t, kfake.NumBrokers(2))
	misleading.advertise(misleading.Addrs()[1:])
	misleading.links[1].Refuse(true)
	cfg := misleading.config()
	cfg.BootstrapServers = append(misleading.Addrs()[:1:1], newCluster(t).Addrs()...)
	if err := newRig(t, cfg).Ping(t.Context()); err != nil {
		t.Error(err)
	}
}

// A controller's port accepts connections too.
func TestPingNeedsAListOfBrokers(t *testing.T) {
	t.Parallel()
	controller := newCluster(t)
	controller.advertise(nil)
	cfg := controller.config()
	if err := newRig(t, cfg).Ping(t.Context()); err == nil || !strings.Contains(err.Error(), "lists no brokers") {
		t.Errorf("as the only address: %v", err)
	}
	cfg.BootstrapServers = append(controller.Addrs(), newCluster(t).Addrs()...)
	if err := newRig(t, cfg).Ping(t.Context()); err != nil {
		t.Errorf("before a broker's address: %v", err)
	}
}
