package check_test

import (
	"net"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/outbox-relay/outbox-relay/test/harness/freeport"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
)

// misadvertised is a listener whose broker tells clients another address.
type misadvertised struct {
	net.Listener
	advertised net.Addr
}

func (l misadvertised) Addr() net.Addr { return l.advertised }

func TestUnreachableAdvertisedAddressIsExplained(t *testing.T) {
	t.Parallel()
	refusing, err := net.ResolveTCPAddr("tcp", freeport.Refusing(t))
	if err != nil {
		t.Fatal(err)
	}
	r := newRig(t, nil)
	kafkatest.NewFake(t, 1, nil, kfake.NumBrokers(1), kfake.ListenFn(func(network, address string) (net.Listener, error) {
		listener, err := new(net.ListenConfig).Listen(t.Context(), network, address)
		if err != nil {
			return nil, err
		}
		r.config.Kafka.BootstrapServers = []string{listener.Addr().String()}
		return misadvertised{listener, refusing}, nil
	}))
	if found := worst(t, r.run(t), "kafka.brokers"); !strings.Contains(found.Message, "advertised.listeners") {
		t.Errorf("got %+v", found)
	}
}
