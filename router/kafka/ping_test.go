package kafka_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"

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
