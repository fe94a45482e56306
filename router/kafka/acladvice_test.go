package kafka_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/outbox-relay/outbox-relay/router/kafka"
)

var advisedOperation = regexp.MustCompile(`--operation (\w+)`)

// grantAdvised creates the ACLs that the producer's status advises for a topic.
func (r *rig) grantAdvised(t *testing.T, c *cluster, topic string) {
	t.Helper()
	r.troubled(t, "kafka-acls.sh", "--topic "+topic)
	req := kmsg.NewPtrCreateACLsRequest()
	for _, advised := range advisedOperation.FindAllStringSubmatch(r.Status().LastError, -1) {
		operation, err := kmsg.ParseACLOperation(advised[1])
		if err != nil {
			t.Fatal(err)
		}
		req.Creations = append(req.Creations, kmsg.CreateACLsRequestCreation{
			ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: topic, ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
			Principal: "User:relay", Host: "*", Operation: operation, PermissionType: kmsg.ACLPermissionTypeAllow,
		})
	}
	admin, err := kgo.NewClient(kgo.SeedBrokers(c.Addrs()...), kgo.SASL(plain.Auth{User: "admin", Pass: "secret"}.AsMechanism()))
	if err != nil {
		t.Fatal(err)
	}
	defer admin.Close()
	if _, err := req.RequestWith(t.Context(), admin); err != nil {
		t.Fatal(err)
	}
}

func TestAdvisedACLsDeliverToANewTopic(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		topic    string // of the event
		denied   string
		creation bool
	}{
		"event topic":       {topic: "new", denied: "new", creation: true},
		"dead-letter topic": {topic: "not a topic", denied: deadTopic},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			unrelated := kfake.ACL{Resource: kmsg.ACLResourceTypeTopic, Name: "other", Pattern: kmsg.ACLResourcePatternTypeLiteral, Operation: kmsg.ACLOperationWrite, Allow: true}
			c := newCluster(t, kfake.EnableSASL(), kfake.EnableACLs(), kfake.Superuser("PLAIN", "admin", "secret"), kfake.User("PLAIN", "relay", "secret", unrelated))
			cfg := c.config()
			if tt.denied == deadTopic {
				cfg = c.withDeadLetters()
			}
			cfg.TopicCreation.Enable = tt.creation
			cfg.Security = kafka.Security{
				Protocol: "SASL_PLAINTEXT", SASLMechanism: "PLAIN", SASLUsername: "relay", SASLPassword: func() (string, error) { return "secret", nil },
			}
			r, src := newRig(t, cfg), newSource(message(tt.topic, "k", 1))
			run := r.start(t, src)
			r.grantAdvised(t, c, tt.denied)
			eventually(t, "the topic is created or denied", func() bool {
				return c.TopicInfo(tt.denied) != nil || strings.Contains(r.Status().LastError, "create the topic")
			})
			if c.TopicInfo(tt.denied) == nil {
				t.Fatalf("after the advised grant: %s", r.Status().LastError)
			}
			run.finish(src)
		})
	}
}

// A broker with auto.create.topics.enable rejects the lookup of a missing topic unless the principal may create it.
func TestACLAdviceCoversCreationByTheBroker(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	r := newRig(t, c.config())
	r.start(t, newSource(message("new", "k", 1)))
	r.troubled(t, "does not exist")
	c.Fault(kfake.Fault{Keys: metadataKey, Topic: "new", Err: kerr.TopicAuthorizationFailed, Count: -1})
	r.troubled(t, "kafka-acls.sh")
	if advice := r.Status().LastError; !strings.Contains(advice, "--operation Create") {
		t.Errorf("the advice lacks Create: %s", advice)
	}
}
