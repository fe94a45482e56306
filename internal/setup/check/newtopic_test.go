package check_test

import (
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/outbox-relay/outbox-relay/internal/setup/check"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
)

func TestPlannedTopicWithFewerReplicasThanTheMinimum(t *testing.T) {
	t.Parallel()
	bootstrap, _ := kafkatest.NewFake(t, 1, nil, kfake.NumBrokers(3), kfake.BrokerConfigs(map[string]string{"min.insync.replicas": "2"}))
	r := newRig(t, nil)
	r.router.RouteTopicReplacement = orders
	r.config.Kafka.BootstrapServers = strings.Split(bootstrap, ",")
	createAtController(r)
	r.config.Kafka.TopicCreation.ReplicationFactor = 1
	report := r.run(t)
	refused := broken{check: "kafka.topic orders", level: check.Error, code: 2, message: "min.insync.replicas 2 is more than", repair: "replication.factor"}
	refused.in(t, report)

	_, advised, _ := strings.Cut(worst(t, report, "kafka.topic orders").Repair, "-topic.creation.default.replication.factor ")
	replicas, err := strconv.Atoi(advised)
	if err != nil {
		t.Fatal(err)
	}
	r.config.Kafka.TopicCreation.ReplicationFactor = replicas
	repaired := broken{check: "kafka.topic orders", level: check.OK, message: "can be created (replicas: 3, min.insync.replicas: 2)"}
	repaired.in(t, r.run(t))
}
