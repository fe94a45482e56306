// Package pattern_test tests the outbox pattern as a whole, against the five faults that it has to survive: the order
// service and the billing of examples/orders, with the relay's program between a real PostgreSQL and a real Apache
// Kafka. Each fault is made at its exact moment, by a proxy in the way or a signal, and it is proven that the moment was
// that one.
//
// What must hold afterwards is the same each time: every order and its invoice agree; the events of an order arrived
// in the order of their commits; and no event had its effect twice.
package pattern_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/outbox-relay/outbox-relay/test/harness/faultproxy"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkaserver"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/shared"
)

func TestMain(m *testing.M) {
	goleak.VerifyTestMain(proctest.WithShared(brokers.StopAfter(pgtest.WithShared(m))))
}

// brokers has the broker of all tests but the one that kills its own.
var brokers = shared.Server[*broker, int]{Name: "Kafka broker with links", Timeout: 8 * time.Minute, Start: newBroker}

// broker is an Apache Kafka with several ways in, each over a link of its own.
type broker struct {
	*kafkaserver.Cluster
	links chan *faultproxy.Proxy // those that no stand uses
}

// newBroker makes so many links, or as many as the tests that share a broker need.
func newBroker(ctx context.Context, links int) (*broker, error) {
	links = cmp.Or(links, 8)
	b, listeners := &broker{links: make(chan *faultproxy.Proxy, links)}, map[string]kafkaserver.Listener{}
	proxies := make([]*faultproxy.Proxy, links)
	for i := range proxies {
		var err error
		if proxies[i], err = faultproxy.Listen(""); err != nil {
			return nil, errors.Join(err, b.Close())
		}
		b.links <- proxies[i]
		listeners[fmt.Sprintf("LINK%d", i)] = kafkaserver.Listener{Proxies: []string{proxies[i].Addr()}}
	}
	var err error
	if b.Cluster, err = kafkaserver.Start(ctx, kafkaserver.Config{Listeners: listeners}); err != nil {
		return nil, errors.Join(err, b.Close())
	}
	for i, proxy := range proxies {
		proxy.Forward(b.ListenerAddrs(fmt.Sprintf("LINK%d", i))[0])
	}
	return b, nil
}

// Close ends the broker and the links, all of which must have been given back.
func (b *broker) Close() (err error) {
	for range len(b.links) {
		err = errors.Join(err, (<-b.links).Close())
	}
	if b.Cluster != nil {
		err = errors.Join(err, b.Cluster.Close())
	}
	return err
}

// patience is for anything that takes milliseconds on an idle machine.
const patience = proctest.Patience

// must fails the test at an error.
func must(t testing.TB, what string, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(fmt.Errorf("%s: %w", what, err))
	}
}
