package check_test

import (
	"net"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/outbox-relay/outbox-relay/internal/setup/check"
	"github.com/outbox-relay/outbox-relay/router/kafka"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkaserver"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

var advisedSetting = regexp.MustCompile(`(?:--add-config|set) ([a-z.]+)=(\w+)$`)

// Each topic is named after its only unusual setting. A real broker must accept the advised value.
func TestTopicSettingsThatRejectRecords(t *testing.T) {
	t.Parallel()
	const prefix = "outbox.event."
	r := newRig(t, nil)
	bootstrap := kafkatest.New(t, kafkaserver.Config{}).Bootstrap()
	admin := newAdmin(t, bootstrap)
	r.config.Kafka.BootstrapServers, r.config.Kafka.MaxRequestSize = []string{bootstrap}, 2<<20
	settings := map[string]string{
		"max.message.bytes":               "1048576",
		"segment.bytes":                   "1048576",
		"cleanup.policy":                  "compact,delete",
		"message.timestamp.before.max.ms": "5000",
		"message.timestamp.after.max.ms":  "0",
	}
	for name, value := range settings {
		config := map[string]*string{"max.message.bytes": new("4000000")}
		config[name] = &value
		if _, err := admin.CreateTopic(t.Context(), 1, 1, config, prefix+name); err != nil {
			t.Fatal(err)
		}
	}
	for name, warning := range r.awaitTopicWarnings(t, len(settings)) {
		advice := advisedSetting.FindStringSubmatch(warning)
		if advice == nil || prefix+advice[1] != name {
			t.Fatalf("%s: %s", name, warning)
		}
		if _, err := admin.AlterTopicConfigs(t.Context(), []kadm.AlterConfig{{Name: advice[1], Value: &advice[2]}}, name); err != nil {
			t.Fatal(err)
		}
	}
	r.awaitTopicWarnings(t, 0)
}

func TestOnlyEventTopicsNeedTheConfiguredPartitions(t *testing.T) {
	t.Parallel()
	r := newRig(t, nil) // whose topic has two partitions
	r.config.Kafka.TopicCreation.Partitions = 2
	r.awaitTopicWarnings(t, 0)
	r.config.Kafka.TopicCreation.Partitions = 3
	if warning := r.awaitTopicWarnings(t, 1)["outbox.event.Order"]; !strings.HasSuffix(warning, "--alter --topic outbox.event.Order --partitions 3") {
		t.Errorf("got %q", warning)
	}
	r.config.Kafka.DeadLetters.Topic = "outbox.event.Order"
	r.awaitTopicWarnings(t, 0)
}

func TestCompactionIsExpectedWithTombstones(t *testing.T) {
	t.Parallel()
	r := newRig(t, nil)
	admin := newAdmin(t, r.config.Kafka.BootstrapServers[0])
	if _, err := admin.CreateTopic(t.Context(), 1, 1, map[string]*string{"cleanup.policy": new("compact")}, "outbox.event.State"); err != nil {
		t.Fatal(err)
	}
	r.awaitTopicWarnings(t, 1)
	r.router.RouteTombstoneOnEmptyPayload = true
	for _, f := range r.run(t).Checks {
		if f.Level == check.Warning && strings.Contains(f.Message, "cleanup.policy") {
			t.Errorf("got the warning %q", f.Message)
		}
	}
}

// Each attempt can cost a connection timeout, and the later checks fail if check.Timeout has passed.
func TestTopicSettingsAreNotReadFromAFailedAddress(t *testing.T) {
	t.Parallel()
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })
	var attempts atomic.Int64
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			attempts.Add(1)
			_ = conn.Close()
		}
	}()
	r := newRig(t, nil)
	r.config.Kafka.BootstrapServers = []string{listener.Addr().String(), r.config.Kafka.BootstrapServers[0]}
	r.config.Kafka.DeadLetters.Topic = "outbox.event.Order"
	if _, err := kafka.Check(t.Context(), r.config.Kafka, kafka.Topics{}); err != nil {
		t.Fatal(err)
	}
	want := attempts.Swap(0) // to find out that the address fails
	r.run(t)
	if got := attempts.Load(); got != want {
		t.Errorf("got %d connections to the failed address, want %d", got, want)
	}
}

// awaitTopicWarnings repeats the check until this many topics have a warning, because a broker applies changes
// asynchronously. It returns the warnings with their repairs by topic, without those about replicas.
func (r *rig) awaitTopicWarnings(t *testing.T, want int) map[string]string {
	t.Helper()
	for ctx := wait.Context(t, time.Minute); ; {
		warnings := map[string]string{}
		for _, f := range r.run(t).Checks {
			topic, isTopic := strings.CutPrefix(f.Check, "kafka.topic ")
			if isTopic && f.Level == check.Warning && !strings.Contains(f.Message, "replica") {
				warnings[topic] += strings.TrimSpace(f.Message + " " + f.Repair)
			}
		}
		if len(warnings) == want {
			return warnings
		}
		if ctx.Err() != nil {
			t.Fatalf("want warnings about %d topics, got %q", want, warnings)
		}
	}
}

func TestLimitOnATimestampsAgeMattersOnlyWithAColumn(t *testing.T) {
	t.Parallel()
	r := newRig(t, nil)
	limit := []kadm.AlterConfig{{Name: "message.timestamp.before.max.ms", Value: new("3600000")}}
	if _, err := newAdmin(t, r.config.Kafka.BootstrapServers[0]).AlterTopicConfigs(t.Context(), limit, "outbox.event.Order"); err != nil {
		t.Fatal(err)
	}
	r.awaitTopicWarnings(t, 0)
	r.db.Exec(t, "ALTER TABLE outbox ADD due timestamp")
	r.router.EventTimestamp = "due"
	r.awaitTopicWarnings(t, 1)
}
