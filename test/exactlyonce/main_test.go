// Package exactlyonce_test runs the relay with -transactional.id between a real PostgreSQL and a
// real Kafka, and compares the outbox table with what an independent read_committed consumer sees.
package exactlyonce_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/outbox-relay/outbox-relay/test/harness/kafkaserver"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/shared"
)

func TestMain(m *testing.M) {
	proctest.DetectRaces()
	goleak.VerifyTestMain(proctest.WithShared(sharedBroker.StopAfter(pgtest.WithShared(m))))
}

const (
	waitTimeout = proctest.Patience

	exitConfiguration = 2
	exitIntervention  = 3
)

// broker is the Kafka that most tests share. Relays reach it through the interceptor, or as a
// principal that is subject to ACLs.
type broker struct {
	*kafkaserver.Cluster
	interceptor *interceptor
}

const (
	interceptedListener = "INTERCEPTED"
	saslListener        = "SASL"
	saslUser            = "relay"
	saslPassword        = "relay-password"
)

var sharedBroker = shared.Server[*broker, struct{}]{
	Name:    "Kafka broker",
	Timeout: 4 * time.Minute,
	Fetch:   func(ctx context.Context, _ struct{}) error { return kafkaserver.Prepare(ctx, kafkaserver.Config{}) },
	Start:   startBroker,
	Log:     func(b *broker) string { return b.LogTail(0, 10) },
}

func startBroker(ctx context.Context, _ struct{}) (*broker, error) {
	proxy, err := newInterceptor()
	if err != nil {
		return nil, err
	}
	cluster, err := kafkaserver.Start(ctx, kafkaserver.Config{
		Listeners: map[string]kafkaserver.Listener{
			interceptedListener: {Proxies: []string{proxy.addr()}},
			saslListener:        {Protocol: "SASL_PLAINTEXT"},
		},
		Settings: map[string]string{
			"transaction.abort.timed.out.transaction.cleanup.interval.ms": "250",

			"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
			"super.users":           "User:ANONYMOUS",
			"listener.name.sasl.sasl.enabled.mechanisms": "PLAIN",
			"listener.name.sasl.plain.sasl.jaas.config": `org.apache.kafka.common.security.plain.PlainLoginModule required user_` +
				saslUser + `="` + saslPassword + `";`,
		},
	})
	if err != nil {
		return nil, errors.Join(err, proxy.close())
	}
	proxy.serve(cluster.ListenerAddrs(interceptedListener)[0])
	return &broker{Cluster: cluster, interceptor: proxy}, nil
}

func (b *broker) Close() error { return errors.Join(b.Cluster.Close(), b.interceptor.close()) }
