package brokers_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/outbox-relay/outbox-relay/test/harness/kafkaserver"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

const (
	saslListener      = "SASL"
	saslPassword      = "secret"
	clusterPartitions = 4
)

// principal may write to the topics and transactional ids that begin with its name.
type principal struct {
	name     string
	create   bool
	describe bool // the settings of those topics and of the cluster
}

var principals = []principal{{"both", true, true}, {"creates", true, false}, {"describes", false, true}, {"neither", false, false}}

func newClusterWithACLs(t *testing.T, automatic bool) *kafkaserver.Cluster {
	t.Helper()
	logins := "org.apache.kafka.common.security.plain.PlainLoginModule required"
	for _, p := range principals {
		logins += fmt.Sprintf(" user_%s=%q", p.name, saslPassword)
	}
	return kafkatest.New(t, kafkaserver.Config{
		Brokers:   3,
		Listeners: map[string]kafkaserver.Listener{saslListener: {Protocol: "SASL_PLAINTEXT"}},
		Settings: map[string]string{
			"auto.create.topics.enable": strconv.FormatBool(automatic),
			"num.partitions":            strconv.Itoa(clusterPartitions),

			"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
			"super.users":           "User:ANONYMOUS",
			"listener.name.sasl.sasl.enabled.mechanisms": "PLAIN",
			"listener.name.sasl.plain.sasl.jaas.config":  logins + ";",
		},
	})
}

// grant creates the principal's ACLs, and returns the options with which a relay logs in.
func (p principal) grant(t *testing.T, cluster *kafkaserver.Cluster) []string {
	t.Helper()
	acls := func() *kadm.ACLBuilder { return kadm.NewACLs().Allow("User:" + p.name).AllowHosts() }
	operations := []kadm.ACLOperation{kadm.OpWrite, kadm.OpRead}
	all := []*kadm.ACLBuilder{acls().TransactionalIDs(p.name).ResourcePatternType(kadm.ACLPatternPrefixed).Operations(kadm.OpWrite)}
	if p.create {
		operations = append(operations, kadm.OpCreate)
	}
	if p.describe {
		operations = append(operations, kadm.OpDescribeConfigs)
		all = append(all, acls().Clusters().ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpDescribeConfigs))
	}
	client, count := kafkatest.NewClient(t, cluster), 0
	for _, builder := range append(all, acls().Topics(p.name).ResourcePatternType(kadm.ACLPatternPrefixed).Operations(operations...)) {
		results, err := kadm.NewClient(client).CreateACLs(t.Context(), builder)
		for _, result := range results {
			err = errors.Join(err, result.Err)
		}
		if count += len(results); err != nil {
			t.Fatal(err)
		}
	}
	for id := range cluster.Addrs() {
		wait.Until(t, proctest.Patience, "each broker has the ACLs", func(ctx context.Context) error {
			req := kmsg.NewPtrDescribeACLsRequest()
			req.ResourceType, req.ResourcePatternType = kmsg.ACLResourceTypeAny, kmsg.ACLResourcePatternTypeAny
			req.Principal, req.Operation, req.PermissionType = new("User:"+p.name), kmsg.ACLOperationAny, kmsg.ACLPermissionTypeAny
			resp, err := req.RequestWith(ctx, client.Broker(id+1))
			if err != nil {
				return err
			}
			known := 0
			for _, resource := range resp.Resources {
				known += len(resource.ACLs)
			}
			if known < count {
				return fmt.Errorf("broker %d has %d of %d", id+1, known, count)
			}
			return nil
		})
	}
	return []string{
		"-bootstrap.servers", strings.Join(cluster.ListenerAddrs(saslListener), ","),
		"-security.protocol=SASL_PLAINTEXT", "-sasl.mechanism=PLAIN", "-sasl.username", p.name, "-sasl.password", saslPassword,
	}
}

func TestTopicsOnThreeBrokers(t *testing.T) {
	needBrokers(t)
	for _, automatic := range []bool{true, false} {
		t.Run(fmt.Sprint("automatic creation is ", automatic), func(t *testing.T) {
			cluster := newClusterWithACLs(t, automatic)
			for _, p := range principals {
				login := p.grant(t, cluster)
				t.Run(p.name+" by default", func(t *testing.T) {
					r := newTopicRig(t, cluster, p.name+".default", login...)
					// A principal that cannot read the brokers' setting has only its ACL Create to go by.
					if p.create && (automatic || !p.describe) {
						createsDurableTopic(r)
					} else {
						waitsForTopic(r, "--create --topic "+r.topic)
					}
				})
				t.Run(p.name+" with topic.creation.enable", func(t *testing.T) {
					r := newTopicRig(t, cluster, p.name+".enabled", slices.Concat(login, []string{"-topic.creation.enable"})...)
					if p.create {
						createsDurableTopic(r)
					} else {
						waitsForTopic(r, "--operation Create")
					}
				})
				if p.create {
					t.Run(p.name+" with the relay's own topics", func(t *testing.T) {
						createsOwnTopics(newTopicRig(t, cluster, p.name+".events", login...), p.name, automatic)
					})
				}
			}
		})
	}
}

func createsDurableTopic(r *topicRig) {
	r.launch("-check").MustEnd(r.t, 0, "can be created (replicas: 3, min.insync.replicas: 2)")
	r.requireMissing()
	defer r.startWithEvent().Stop(r.t)
	r.awaitEvent()
	r.requireShape(r.topic, shape{clusterPartitions, 3, "2"})
}

func waitsForTopic(r *topicRig, advice string) {
	r.launch("-check").MustEnd(r.t, 2, advice)
	relay := r.startWithEvent()
	defer relay.Stop(r.t)
	relay.AwaitRed(r.t, proctest.Patience, r.topic, advice)
	r.requireMissing()
	if err := r.cluster.CreateTopic(r.t.Context(), r.topic, 7, 3, nil); err != nil {
		r.t.Fatal(err)
	}
	r.awaitEvent()
}

func createsOwnTopics(r *topicRig, prefix string, automatic bool) {
	defer r.startWithEvent("-topic.creation.enable="+strconv.FormatBool(!automatic), "-transactional.id", prefix,
		"-errors.tolerance=all", "-errors.deadletterqueue.topic.name", prefix+".dead",
		"-heartbeat.interval.ms=100", "-topic.heartbeat.prefix", prefix, "-topic.prefix=beats").Stop(r.t)
	r.awaitEvent()
	r.requireShape(prefix+".dead", shape{1, 3, "2"})
	r.requireShape(prefix+".receipts", shape{1, 3, "2"})
	r.requireShape(prefix+".beats", shape{clusterPartitions, 3, "2"})
}
