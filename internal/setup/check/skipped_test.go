package check_test

import (
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/rs/zerolog"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sr/srfake"

	"github.com/outbox-relay/outbox-relay/internal/setup/check"
	"github.com/outbox-relay/outbox-relay/router/kafka"
	"github.com/outbox-relay/outbox-relay/router/registry"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
)

// expect requires an exit code, and a finding whose message has all the words.
func expect(t *testing.T, report check.Report, code int, name string, level check.Level, words ...string) {
	t.Helper()
	matches := func(f check.Finding) bool {
		return f.Level == level && !slices.ContainsFunc(words, func(word string) bool { return !strings.Contains(f.Message, word) })
	}
	if report.ExitCode != code || !slices.ContainsFunc(find(report, name), matches) {
		t.Errorf("want exit code %d and %s %s with %q, got %d and\n%s", code, level, name, words, report.ExitCode, text(t, report))
	}
}

// intercept replaces a cluster's responses to one kind of request, except where respond returns nil.
func intercept[R kmsg.Request](fake *kfake.Cluster, key kmsg.Key, respond func(R) kmsg.Response) {
	fake.ControlKey(int16(key), func(req kmsg.Request) (kmsg.Response, error, bool) {
		fake.KeepControl()
		resp := respond(req.(R))
		return resp, nil, resp != nil
	})
}

// useFake replaces the rig's cluster with one that the test controls.
func (r *rig) useFake(t *testing.T, topics ...string) *kfake.Cluster {
	t.Helper()
	bootstrap, fake := kafkatest.NewFake(t, 1, topics)
	r.config.Kafka.BootstrapServers = []string{bootstrap}
	return fake
}

func TestAddressThatListsNoBrokers(t *testing.T) {
	t.Parallel()
	r := newRig(t, nil)
	broker := r.config.Kafka.BootstrapServers[0]
	var listsOnce atomic.Bool
	intercept(r.useFake(t), kmsg.Metadata, func(req *kmsg.MetadataRequest) kmsg.Response {
		if listsOnce.Swap(false) {
			return nil
		}
		return req.ResponseKind()
	})
	expect(t, r.run(t), 1, "kafka.bootstrap.servers", check.Error, "lists no brokers", "controller")

	listsOnce.Store(true)
	expect(t, r.run(t), 1, "kafka.brokers", check.Error, "lists no brokers")

	r.config.Kafka.BootstrapServers = append(r.config.Kafka.BootstrapServers, broker)
	r.config.Transactions = kafka.Transactions{ID: "relay"}
	report := r.run(t)
	expect(t, report, 0, "kafka.bootstrap.servers", check.Warning, "lists no brokers")
	expect(t, report, 0, "kafka.transactions", check.OK, "may use transactional id")
	expect(t, report, 0, "kafka.topic outbox.event.Order", check.OK, "partitions: 2")
}

func TestUnreadableTransactionSettingsAreReported(t *testing.T) {
	t.Parallel()
	r := newRig(t, nil)
	r.config.Transactions = kafka.Transactions{ID: "relay"}
	receipts := r.config.Transactions.ReceiptsTopic()
	intercept(r.useFake(t, receipts), kmsg.DescribeConfigs, func(req *kmsg.DescribeConfigsRequest) kmsg.Response {
		var code int16
		switch resource := req.Resources[0]; {
		case resource.ResourceType == kmsg.ConfigResourceTypeBroker:
			code = kerr.ClusterAuthorizationFailed.Code
		case slices.Contains(resource.ConfigNames, "retention.ms"):
			code = kerr.RequestTimedOut.Code
		default:
			return nil
		}
		resp := req.ResponseKind().(*kmsg.DescribeConfigsResponse)
		resp.Resources = []kmsg.DescribeConfigsResponseResource{{ErrorCode: code}}
		return resp
	})
	report := r.run(t)
	for _, setting := range []string{"transaction.state.log.replication.factor", "transaction.max.timeout.ms"} {
		expect(t, report, 0, "kafka.transactions", check.OK, setting+" was not checked", "CLUSTER_AUTHORIZATION_FAILED")
	}
	expect(t, report, 0, "kafka.topic "+receipts, check.Warning, "not checked", "REQUEST_TIMED_OUT")
}

// In a cluster with ZooKeeper, only the controller validates a new topic.
func TestUntestedCreationIsReported(t *testing.T) {
	t.Parallel()
	r := newRig(t, nil)
	r.config.Transactions = kafka.Transactions{ID: "relay"}
	r.config.Kafka.TopicCreation.Enable, r.config.Kafka.DeadLetters.Topic = true, "dlq"
	intercept(r.useFake(t), kmsg.CreateTopics, func(req *kmsg.CreateTopicsRequest) kmsg.Response {
		resp := req.ResponseKind().(*kmsg.CreateTopicsResponse)
		resp.Topics = []kmsg.CreateTopicsResponseTopic{{Topic: req.Topics[0].Topic, ErrorCode: kerr.NotController.Code}}
		return resp
	})
	report := r.run(t)
	for _, topic := range []string{"dlq", "outbox.event.outbox-relay-check", r.config.Transactions.ReceiptsTopic()} {
		expect(t, report, 0, "kafka.topic "+topic, check.OK, "not checked", "not the controller")
	}
}

func TestUnsampledRowsAreReported(t *testing.T) {
	t.Parallel()
	r := newRig(t, nil) // its role may not read the table
	r.useFake(t)
	r.db.Exec(t, "ALTER TABLE outbox ADD context jsonb")
	for _, r.router.EventHeaders = range []string{"", "context"} {
		report := r.run(t)
		expect(t, report, 0, "postgresql.headers", check.OK, "column context", "not checked", "permission denied")
		expect(t, report, 0, "kafka.topics", check.Warning, "no topic is named", "could not be sampled")
	}
	if unsent, err := check.FindUnsent(t.Context(), r.config); err != nil || len(unsent.Headers) > 0 {
		t.Errorf("-setup would print %+v, error %v", unsent.Headers, err)
	}
}

func TestUnreadableRegistryModeIsReported(t *testing.T) {
	t.Parallel()
	fake := srfake.New()
	t.Cleanup(fake.Close)
	fake.Intercept(func(w http.ResponseWriter, req *http.Request) bool {
		denied := strings.HasPrefix(req.URL.Path, "/mode")
		if denied {
			w.WriteHeader(http.StatusForbidden)
		}
		return denied
	})
	r := newRig(t, nil)
	var err error
	config := registry.Config{URLs: []string{fake.URL()}, AutoRegister: true, Strategy: registry.Strategies[0]}
	if r.config.Registry, err = registry.New(nil, &config, zerolog.Nop(), func(string) {}); err != nil {
		t.Fatal(err)
	}
	expect(t, r.run(t), 0, "schema.registry", check.OK, "READONLY mode was not checked", "403")
}
