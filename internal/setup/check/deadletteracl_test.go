package check_test

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/outbox-relay/outbox-relay/router/kafka"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
)

// The relay creates that topic even without topic.creation.enable.
func TestRepairForTheDeadLetterTopicIncludesCreate(t *testing.T) {
	t.Parallel()
	for name, granted := range map[string]string{"hidden": orders, "visible": "dead"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			write := kfake.ACL{Resource: kmsg.ACLResourceTypeTopic, Name: granted, Pattern: kmsg.ACLResourcePatternTypeLiteral, Operation: kmsg.ACLOperationWrite, Allow: true}
			bootstrap, _ := kafkatest.NewFake(t, 1, []string{orders}, kfake.EnableSASL(), kfake.EnableACLs(), kfake.User("PLAIN", "relay", "secret", write))
			r := newRig(t, nil)
			r.config.Kafka.BootstrapServers, r.config.Kafka.DeadLetters.Topic = []string{bootstrap}, "dead"
			r.config.Kafka.Security = kafka.Security{
				Protocol: "SASL_PLAINTEXT", SASLMechanism: "PLAIN", SASLUsername: "relay", SASLPassword: func() (string, error) { return "secret", nil },
			}
			if repair := worst(t, r.run(t), "kafka.topic dead").Repair; !strings.HasSuffix(repair, "--operation Create --topic dead") {
				t.Errorf("the repair is %q", repair)
			}
		})
	}
}
