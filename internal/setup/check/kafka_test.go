package check_test

import (
	"encoding/json"
	"net"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/outbox-relay/outbox-relay/internal/setup/check"
	"github.com/outbox-relay/outbox-relay/router/kafka"
	"github.com/outbox-relay/outbox-relay/test/harness/freeport"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
)

// orders is the topic that all of these tests send to.
const orders = "orders"

// brokenClusters takes an address that refuses connections.
func brokenClusters(refusing string) []broken {
	return []broken{
		{name: "as it should be", brokers: 3, replicas: 3, settings: map[string]string{"min.insync.replicas": "2"}, check: "kafka.topic orders", level: check.OK, message: "partitions: 2, replicas: 3, min.insync.replicas: 2"},
		{name: "one replica", brokers: 1, replicas: 1, check: "kafka.topic orders", level: check.Warning, message: "one replica"},
		{name: "one broker acknowledges", brokers: 3, replicas: 3, settings: map[string]string{"min.insync.replicas": "1"}, check: "kafka.topic orders", level: check.Warning, message: "on one broker only", repair: "min.insync.replicas=2"},
		{name: "all must acknowledge", brokers: 3, replicas: 3, settings: map[string]string{"min.insync.replicas": "3"}, check: "kafka.topic orders", level: check.Warning, message: "while one broker is down", repair: "min.insync.replicas=2"},
		{name: "more must acknowledge than there are", brokers: 3, replicas: 2, settings: map[string]string{"min.insync.replicas": "3"}, check: "kafka.topic orders", level: check.Error, code: 2, message: "older brokers accept no record", repair: "min.insync.replicas=2"},
		{name: "smaller records", brokers: 3, replicas: 3, settings: map[string]string{"min.insync.replicas": "2", "max.message.bytes": "1000"}, check: "kafka.topic orders", level: check.Warning, message: "max.message.bytes 1000", repair: "max.message.bytes=1048576"},
		{name: "no topic, and brokers that do not say whether they make it", brokers: 1, check: "kafka.topic orders", level: check.Error, code: 2, message: "does not exist", repair: "-topic.creation.enable"},
		{name: "topic to be made", brokers: 1, options: func(r *rig) { r.config.Kafka.TopicCreation.Enable = true }, check: "kafka.topic orders", level: check.Warning, message: "for a new topic: it has one replica"},
		{name: "replicas of a new topic", brokers: 3, options: createAtController, check: "kafka.topic orders", level: check.OK, message: "can be created (replicas: 3, min.insync.replicas: 2)"},
		{name: "replicas of a topic to create by hand", brokers: 3, check: "kafka.topic orders", level: check.Error, code: 2, message: "does not exist", repair: "--replication-factor 3"},
		{name: "topic that cannot be made", brokers: 1, options: func(r *rig) { r.config.Kafka.TopicCreation = kafka.TopicCreation{Enable: true, ReplicationFactor: 3} }, check: "kafka.topic orders", level: check.Error, code: 2, message: "INVALID_REPLICATION_FACTOR"},
		{name: "dead letters' topic to be made", brokers: 1, replicas: 1, options: func(r *rig) { r.config.Kafka.DeadLetters.Topic = "dlq" }, check: "kafka.topic dlq", level: check.Warning, message: "for a new topic: it has one replica"},
		{name: "dead letters' topic that cannot be made", brokers: 1, replicas: 1, options: func(r *rig) { r.config.Kafka.DeadLetters = kafka.DeadLetters{Topic: "dlq", ReplicationFactor: 3} }, check: "kafka.topic dlq", level: check.Error, code: 2, message: "errors.deadletterqueue.topic.replication.factor"},
		{name: "one address of two", brokers: 1, replicas: 1, options: func(r *rig) { r.config.Kafka.BootstrapServers = append(r.config.Kafka.BootstrapServers, refusing) }, check: "kafka.bootstrap.servers", level: check.Warning, message: "refused"},
		{name: "no address", brokers: 1, replicas: 1, options: func(r *rig) { r.config.Kafka.BootstrapServers = []string{refusing} }, check: "kafka.bootstrap.servers", level: check.Error, code: 1, message: "refused"},
	}
}

// createAtController makes the check ask a fake cluster's last broker, which is the only one that validates a new topic.
func createAtController(r *rig) {
	r.config.Kafka.TopicCreation.Enable = true
	r.config.Kafka.BootstrapServers = r.config.Kafka.BootstrapServers[len(r.config.Kafka.BootstrapServers)-1:]
}

func TestSilentBootstrapServerIsOnlyAWarning(t *testing.T) {
	t.Parallel()
	silent, err := net.Listen("tcp", "127.0.0.1:0") // the kernel accepts its connections
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = silent.Close() })
	r := newRig(t, nil)
	r.config.Kafka.BootstrapServers = append([]string{silent.Addr().String()}, r.config.Kafka.BootstrapServers...)
	want := broken{check: "kafka.bootstrap.servers", level: check.Warning, message: silent.Addr().String() + ": no response"}
	want.in(t, r.run(t))
}

func TestBrokenClusters(t *testing.T) {
	t.Parallel()
	for _, b := range brokenClusters(freeport.Refusing(t)) {
		t.Run(b.name, func(t *testing.T) {
			t.Parallel()
			bootstrap, _ := kafkatest.NewFake(t, 1, nil, kfake.NumBrokers(b.brokers))
			admin := newAdmin(t, bootstrap)
			if b.replicas > 0 {
				makeTopic(t, admin, b.replicas, b.settings)
			}
			r := newRig(t, nil)
			r.router.RouteTopicReplacement = orders
			r.config.Kafka.BootstrapServers = strings.Split(bootstrap, ",")
			if b.options != nil {
				b.options(r)
			}
			before := topics(t, admin)
			b.in(t, r.run(t))
			if after := topics(t, admin); !slices.Equal(before, after) {
				t.Errorf("the topics were %v and are %v", before, after)
			}
		})
	}
}

func newAdmin(t *testing.T, bootstrap string) *kadm.Client {
	t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(bootstrap, ",")...))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	return kadm.NewClient(client)
}

func makeTopic(t *testing.T, admin *kadm.Client, replicas int16, settings map[string]string) {
	t.Helper()
	values := make(map[string]*string)
	for name, value := range settings {
		values[name] = &value
	}
	if _, err := admin.CreateTopic(t.Context(), 2, replicas, values, orders); err != nil {
		t.Fatal(err)
	}
}

func topics(t *testing.T, admin *kadm.Client) []string {
	t.Helper()
	all, err := admin.ListTopics(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return all.Names()
}

// A pattern of names has no topic that must exist, but the first row would need one.
func TestPatterns(t *testing.T) {
	t.Parallel()
	for replacement, b := range map[string]broken{
		"outbox.event.$1": {name: "some", check: "kafka.topics", level: check.OK, message: "topics named outbox.event.*: 1"},
		"other.$1":        {name: "none", check: "kafka.topics", level: check.Warning, message: "no topic is named other.*"},
		"made.$1":         {name: "none, but they are made", check: "kafka.topics", level: check.OK, message: "topics named made.*: 0; missing ones are created"},
		"other topic.$1":  {name: "no topic's name", check: "kafka.topic other topic.outbox-relay-check", level: check.Error, code: 2, message: "contains ' '"},
	} {
		t.Run(b.name, func(t *testing.T) {
			t.Parallel()
			r := newRig(t, nil)
			r.router.RouteTopicRegex, r.router.RouteTopicReplacement = "(.*)", replacement
			bootstrap, _ := kafkatest.NewFake(t, 2, []string{"outbox.event.Order"}, kfake.NumBrokers(3)) // one replica would get a warning
			r.config.Kafka.BootstrapServers = strings.Split(bootstrap, ",")
			createAtController(r)
			r.config.Kafka.TopicCreation.Enable = replacement != "other.$1"
			b.in(t, r.run(t))
		})
	}
}

// forbidden are rights that a user lacks, one at a time.
func TestRights(t *testing.T) {
	t.Parallel()
	topic := func(op kmsg.ACLOperation) kfake.ACL {
		return kfake.ACL{Resource: kmsg.ACLResourceTypeTopic, Name: orders, Pattern: kmsg.ACLResourcePatternTypeLiteral, Operation: op, Allow: true}
	}
	tests := []struct {
		broken
		acls []kfake.ACL
	}{
		{broken{name: "all that is needed", level: check.Warning}, []kfake.ACL{topic(kmsg.ACLOperationWrite), topic(kmsg.ACLOperationDescribeConfigs)}}, // of one replica
		{broken{name: "settings not to be seen", level: check.Warning, repair: "--operation DescribeConfigs"}, []kfake.ACL{topic(kmsg.ACLOperationWrite)}},
		{broken{name: "no writing", level: check.Error, code: 2, repair: "--operation Write"}, []kfake.ACL{topic(kmsg.ACLOperationDescribe), topic(kmsg.ACLOperationDescribeConfigs)}},
		{broken{name: "nothing", level: check.Error, code: 2, repair: "--operation Describe --operation Write"}, nil},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			bootstrap, _ := kafkatest.NewFake(t, 1, []string{orders}, kfake.EnableSASL(), kfake.EnableACLs(), kfake.User("PLAIN", "relay", "geheim", test.acls...))
			r := newRig(t, nil)
			r.router.RouteTopicReplacement = orders
			r.config.Kafka.BootstrapServers = []string{bootstrap}
			r.config.Kafka.Security = kafka.Security{Protocol: "SASL_PLAINTEXT", SASLMechanism: "PLAIN", SASLUsername: "relay", SASLPassword: func() (string, error) { return "geheim", nil }}
			test.check = "kafka.topic orders"
			test.in(t, r.run(t))
		})
	}
}

// The trial topic's own name in an ACL would satisfy -check, and no event.
func TestCreationRepairCoversTheEventTopics(t *testing.T) {
	t.Parallel()
	for replacement, want := range map[string]string{
		"shop.$1":   "--operation Create --operation Describe --operation Write --topic shop. --resource-pattern-type prefixed",
		"$1.events": "--operation Create --operation Describe --operation Write --topic '*'",
	} {
		t.Run(replacement, func(t *testing.T) {
			t.Parallel()
			unrelated := kfake.ACL{Resource: kmsg.ACLResourceTypeTopic, Name: orders, Pattern: kmsg.ACLResourcePatternTypeLiteral, Operation: kmsg.ACLOperationWrite, Allow: true}
			bootstrap, _ := kafkatest.NewFake(t, 1, []string{orders}, kfake.EnableSASL(), kfake.EnableACLs(), kfake.User("PLAIN", "relay", "secret", unrelated))
			r := newRig(t, nil)
			r.router.RouteTopicRegex, r.router.RouteTopicReplacement = "(.*)", replacement
			r.config.Kafka.TopicCreation.Enable = true
			r.config.Kafka.BootstrapServers = []string{bootstrap}
			r.config.Kafka.Security = kafka.Security{Protocol: "SASL_PLAINTEXT", SASLMechanism: "PLAIN", SASLUsername: "relay", SASLPassword: func() (string, error) { return "secret", nil }}
			finding := worst(t, r.run(t), "kafka.topic "+strings.Replace(replacement, "$1", "outbox-relay-check", 1))
			if !strings.HasSuffix(finding.Repair, want) {
				t.Errorf("the repair is %q, want it to end with %q", finding.Repair, want)
			}
		})
	}
}

// The JSON says the same as the lines.
func TestJSON(t *testing.T) {
	t.Parallel()
	report := check.Report{ExitCode: 3, Checks: []check.Finding{
		{Check: "a", Level: check.OK, Message: "fine"},
		{Check: "b", Level: check.Error, Message: "<lost>", Repair: "SELECT 1", Then: "restart", Code: 3},
	}}
	var out strings.Builder
	if err := report.JSON(&out); err != nil {
		t.Fatal(err)
	}
	var got check.Report
	if err := json.Unmarshal([]byte(out.String()), &got); err != nil || !reflect.DeepEqual(got, report) || !strings.Contains(out.String(), "<lost>") {
		t.Errorf("got %s, %v", out.String(), err)
	}
	want := "error    b                       <lost>; repair: SELECT 1; then restart\n"
	if lines := text(t, report); !strings.Contains(lines, want) {
		t.Errorf("got\n%s", lines)
	}
}
