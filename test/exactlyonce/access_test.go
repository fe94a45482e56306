package exactlyonce_test

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
	"github.com/outbox-relay/outbox-relay/test/harness/load"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// newRestrictedRig returns a rig whose principal may only write to the topic of its events.
func newRestrictedRig(t *testing.T, s setup) *rig {
	t.Helper()
	r := newRig(t, s)
	r.args = append(r.args, "-bootstrap.servers", r.cluster.ListenerAddrs(saslListener)[0], "-security.protocol=SASL_PLAINTEXT",
		"-sasl.mechanism=PLAIN", "-sasl.username", saslUser, "-sasl.password", saslPassword)
	r.allow(t, kadm.NewACLs().Topics(r.topic()).Operations(kmsg.ACLOperationWrite))
	return r
}

func (r *rig) allow(t *testing.T, acls *kadm.ACLBuilder) {
	t.Helper()
	admin := kadm.NewClient(kafkatest.NewClient(t, r.cluster))
	acls.Allow("User:" + saslUser).AllowHosts().ResourcePatternType(kadm.ACLPatternLiteral)
	results, err := admin.CreateACLs(wait.Context(t, waitTimeout), acls)
	must(t, err)
	for _, result := range results {
		must(t, result.Err)
	}
	wait.Until(t, waitTimeout, "the broker knows the ACLs", func(ctx context.Context) error {
		known, err := admin.DescribeACLs(ctx, acls)
		for _, result := range known {
			if len(result.Described) == 0 {
				return fmt.Errorf("%s is missing", result.Operation)
			}
		}
		return err
	})
}

var aclCommand = regexp.MustCompile(`kafka-acls\.sh --bootstrap-server \S+ --add --allow-principal User:NAME((?: --operation \w+)+) --(topic|transactional-id) ([\w.-]+)`)

// followACLAdvice creates what the kafka-acls.sh commands in a relay's output would.
func (r *rig) followACLAdvice(t *testing.T, output string) {
	t.Helper()
	commands := aclCommand.FindAllStringSubmatch(output, -1)
	if len(commands) == 0 {
		t.Fatalf("no command in %s", output)
	}
	for _, command := range commands {
		var operations []kmsg.ACLOperation
		for _, name := range strings.Split(command[1], " --operation ")[1:] {
			operation, err := kmsg.ParseACLOperation(name)
			must(t, err)
			operations = append(operations, operation)
		}
		acls := kadm.NewACLs().Operations(operations...)
		if command[2] == "topic" {
			acls.Topics(command[3])
		} else {
			acls.TransactionalIDs(command[3])
		}
		r.allow(t, acls)
	}
}

func TestMissingACLsFailStartup(t *testing.T) {
	t.Parallel()
	r := newRestrictedRig(t, setup{manual: true}) // no slot exists yet
	named := []string{"Write on transactional id", "Read, Write, Create on topic", r.receipts(), withoutTransactions}
	r.launch(t, "-check").MustEnd(t, exitConfiguration, named...)
	failed := r.launch(t)
	failed.MustEnd(t, exitConfiguration, named...)
	if slots := pgtest.Lines(t, r.db, `SELECT slot_name::text FROM pg_replication_slots WHERE database = current_database()`); len(slots) > 0 {
		t.Errorf("the failed startup created the slots %v", slots)
	}

	p := r.start(t, withoutTransactions)
	r.insert(t, 5)
	r.awaitDelivery(t)
	p.Stop(t)

	// Describe lets a client find the coordinator and the topic, but not use them.
	r.allow(t, kadm.NewACLs().TransactionalIDs(r.name).Topics(r.receipts()).Operations(kmsg.ACLOperationDescribe))
	r.launch(t).MustEnd(t, exitConfiguration, named...)

	r.followACLAdvice(t, failed.Stderr())
	// Other tests share the principal, and have topics under the default prefix to which it may not write.
	r.launch(t, "-check", "-route.topic.replacement", r.topic()).MustEnd(t, 0, "does not exist and can be created")
	r.start(t).Kill(t)
	r.insert(t, 5)
	r.requireExactlyOnce(t, r.start(t))
}

func TestTopicWithoutWriteACL(t *testing.T) {
	t.Parallel()
	for name, deadLetters := range map[string]bool{"waits": false, "is dead-lettered": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRestrictedRig(t, setup{})
			closedType, deadTopic := r.name+"closed", "dead."+r.name
			closedTopic := load.Topic(closedType)
			r.createTopic(t, closedTopic)
			r.allow(t, kadm.NewACLs().Topics(closedTopic).Operations(kmsg.ACLOperationDescribe))
			r.allow(t, kadm.NewACLs().TransactionalIDs(r.name).Operations(kmsg.ACLOperationWrite))
			r.allow(t, kadm.NewACLs().Topics(r.receipts(), deadTopic).Operations(kmsg.ACLOperationRead, kmsg.ACLOperationWrite, kmsg.ACLOperationCreate))
			destination := closedTopic
			if deadLetters {
				destination = deadTopic
				r.args = append(r.args, "-errors.tolerance=all", "-errors.deadletterqueue.topic.name", deadTopic)
			}

			p := r.start(t)
			r.db.Exec(t, r.insertSQL(5)+";"+r.badEventSQL("'"+closedType+"'", "''")+";"+r.insertSQL(5))
			awaitLog(t, p, "--topic "+closedTopic)
			if !deadLetters {
				r.followACLAdvice(t, p.Stderr())
			}
			good, bad := r.goodAndBad(t)
			must(t, r.consume(t, destination).WaitFor(wait.Context(t, waitTimeout), bad))
			if reconnects := metric(t, p, "reconnects_total"); reconnects != 0 {
				t.Errorf("the relay reconnected %v times", reconnects)
			}
			p.Stop(t)
			must(t, r.judge(t, good).ExactlyOnce())
		})
	}
}

func TestReceiptsTopicIsCreatedAndChecked(t *testing.T) {
	t.Parallel()
	r := newRig(t, setup{})
	r.start(t).Stop(t)
	configs, err := kadm.NewClient(kafkatest.NewClient(t, r.cluster)).DescribeTopicConfigs(wait.Context(t, waitTimeout), r.receipts())
	must(t, err)
	want := map[string]string{"cleanup.policy": "delete", "retention.ms": "-1", "retention.bytes": "1073741824", "segment.bytes": "67108864"}
	for _, config := range configs[0].Configs {
		if want[config.Key] == config.MaybeValue() {
			delete(want, config.Key)
		}
	}
	if len(want) > 0 {
		t.Errorf("the topic lacks the settings %v", want)
	}

	const longTimeout = "-transaction.timeout.ms=3600000"
	r.launch(t, "-check", longTimeout).MustEnd(t, exitConfiguration, "transaction.max.timeout.ms")
	r.launch(t, longTimeout).MustEnd(t, exitConfiguration, "transaction.max.timeout.ms")

	compacted := r.name + "-compacted"
	must(t, r.cluster.CreateTopic(wait.Context(t, waitTimeout), compacted+".receipts", 1, 1, map[string]string{"cleanup.policy": "compact"}))
	r.launch(t, "-check", "-transactional.id", compacted).MustEnd(t, exitConfiguration, "cleanup.policy=delete", "retention.ms=-1")
	r.insert(t, 5)
	r.launch(t, "-transactional.id", compacted, "-transaction.timeout.ms=3000", "-errors.tolerance=all", "-errors.deadletterqueue.topic.name", "dead."+r.name).
		MustEnd(t, exitConfiguration, "rejects receipts", "cleanup.policy=delete")
	r.requireExactlyOnce(t, r.start(t))
}
