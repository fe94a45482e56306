package kafka_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/outbox-relay/outbox-relay/router/kafka"
)

var metadataKey, creationKey = []kmsg.Key{kmsg.Metadata}, []kmsg.Key{kmsg.CreateTopics}

// waits gives records for topic b, which takes none, behind others, and wants them to wait
// with those words in the status, while a flows; then mend is called, and they arrive.
func (r *rig) waits(t *testing.T, c *cluster, mend func(), words ...string) {
	t.Helper()
	all := messages("a", 40, 4)
	for _, m := range all[10:20] {
		m.Topic = "b"
	}
	src := newSource(all...)
	run := r.start(t, src)
	src.await(t, 30)
	r.troubled(t, words...)
	mend()
	run.finish(src)
	checkOnce(t, c, "a", src)
	checkOnce(t, c, "b", src)
}

// A topic takes nothing until somebody does something about it: its records wait, others
// flow, and the words say what can be done.
func TestTopicIsWaitedFor(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name   string
		fault  kfake.Fault
		create bool
		words  []string
	}{
		{"nobody makes it", kfake.Fault{}, false, []string{"kafka-topics", "-topic.creation.enable"}},
		{"no right to write", kfake.Fault{Keys: produceKey, Err: kerr.TopicAuthorizationFailed}, false, []string{"kafka-acls"}},
		{"no right to see it", kfake.Fault{Keys: metadataKey, Err: kerr.TopicAuthorizationFailed}, false, []string{"kafka-acls"}},
		{"against a policy", kfake.Fault{Keys: creationKey, Err: kerr.PolicyViolation}, true, []string{"broker's log"}},
		{"too many partitions", kfake.Fault{Keys: creationKey, Err: kerr.InvalidPartitions}, true, []string{"topic.creation.default.partitions"}},
		{"no right to create", kfake.Fault{Keys: creationKey, Err: kerr.ClusterAuthorizationFailed}, true, []string{"grant Create"}},
		{"no right to create it", kfake.Fault{Keys: creationKey, Err: kerr.TopicAuthorizationFailed}, true, []string{"kafka-acls"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			cl := newCluster(t, kfake.SeedTopics(3, "a"))
			cfg := cl.config()
			cfg.TopicCreation.Enable = c.create
			mend := func() { cl.create(t, "b", 3) }
			if c.fault.Err != nil {
				if !c.create {
					mend()
				}
				c.fault.Topic, c.fault.Count = "b", -1
				mend = cl.Fault(c.fault).Remove
				c.words = append(c.words, c.fault.Err.Message)
			}
			newRig(t, cfg).waits(t, cl, mend, append(c.words, `"b"`)...)
		})
	}
}

// Topics are made with the partitions that are wanted, also if most brokers are not the
// controller, or something passes first.
func TestTopicIsCreated(t *testing.T) {
	t.Parallel()
	for _, code := range []*kerr.Error{nil, kerr.NotController, kerr.ThrottlingQuotaExceeded, kerr.RequestTimedOut, kerr.TopicAlreadyExists, kerr.InvalidReplicationFactor} {
		t.Run(fmt.Sprint(code), func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, kfake.NumBrokers(3))
			cfg := c.config()
			cfg.TopicCreation = kafka.TopicCreation{Enable: true, Partitions: 5, ReplicationFactor: 1}
			if code != nil {
				c.Fault(kfake.Fault{Keys: creationKey, Err: code, Count: 2})
			}
			src := newSource(append(messages("a", 100, 10), messages("b", 100, 10)...)...)
			newRig(t, cfg).runAll(t, src)
			for _, topic := range []string{"a", "b"} {
				checkOnce(t, c, topic, src)
				if n := len(c.PartitionInfos(topic)); n != 5 {
					t.Errorf("topic %s has %d partitions, want 5", topic, n)
				}
			}
		})
	}
}

// Rights that are replaced are gone for a moment: nothing becomes a dead letter for that.
func TestShortRefusalMakesNoDeadLetter(t *testing.T) {
	t.Parallel()
	c := newCluster(t, kfake.SeedTopics(3, "a", deadTopic))
	c.Fault(kfake.Fault{Keys: produceKey, Topic: "a", Err: kerr.TopicAuthorizationFailed, Count: 5})
	src := newSource(messages("a", 100, 10)...)
	newRig(t, c.withDeadLetters()).runAll(t, src)
	checkDeadLetters(t, c, src)
}

// Made again with fewer partitions: keys belong elsewhere now, so Run ends with an
// error that a new start mends.
func TestTopicShrinks(t *testing.T) {
	t.Parallel()
	c := newCluster(t, kfake.SeedTopics(4, "a"))
	r := newRig(t, c.config())
	src := newSource(messages("a", 100, 20)...)
	run := r.start(t, src)
	src.await(t, 100)
	if err := c.DeleteTopic("a"); err != nil {
		t.Fatal(err)
	}
	c.create(t, "a", 2)
	src.give(messages("a", 200, 20)[100:]...)
	src.close()
	if err := run.wait(); err == nil {
		t.Fatal("Run did not notice")
	}
	src.rewind()
	r.runAll(t, src)
	if n := c.end("a"); n < 100 {
		t.Errorf("the topic holds %d records, want 100 or more", n)
	}
}

// A column chooses the partition, also one that was added later.
func TestExplicitPartition(t *testing.T) {
	t.Parallel()
	c := newCluster(t, kfake.SeedTopics(3, "a"))
	r := newRig(t, c.config())
	all := messages("a", 40, 7)
	for i, m := range all {
		m.Partition = int32(i % 4)
	}
	few := newSource(all[0], all[1], all[2])
	run := r.start(t, few)
	few.await(t, 3)
	client, err := kgo.NewClient(kgo.SeedBrokers(c.Addrs()...))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	if _, err := kadm.NewClient(client).UpdatePartitions(t.Context(), 4, "a"); err != nil {
		t.Fatal(err)
	}
	few.give(all[3:]...)
	run.finish(few)
	next := map[int32]int{}
	for _, r := range readAll(t, c, "a") {
		if want := string(all[next[r.Partition]*4+int(r.Partition)].Value); string(r.Value) != want {
			t.Errorf("partition %d holds %s, want %s", r.Partition, r.Value, want)
		}
		next[r.Partition]++
	}
}

// No leader for a while: waited for, without an error.
func TestNoLeader(t *testing.T) {
	t.Parallel()
	c := newCluster(t, kfake.SeedTopics(2, "a"))
	r := newRig(t, c.config())
	c.Fault(kfake.Fault{Keys: metadataKey, Topic: "a", Err: kerr.LeaderNotAvailable, Count: 20})
	src := newSource(messages("a", 100, 10)...)
	r.runAll(t, src)
	checkOnce(t, c, "a", src)
	if r.obs.failed("LEADER_NOT_AVAILABLE") == 0 {
		t.Error("that it lasted was not counted")
	}
}

// Records without a key share batches, and over time use every partition.
func TestNullKeysAreSpread(t *testing.T) {
	t.Parallel()
	c := newCluster(t, kfake.SeedTopics(4, "a"))
	r := newRig(t, c.config())
	src := newSource()
	run := r.start(t, src)
	const rounds, each = 100, 10
	for round := range rounds {
		for _, m := range messages("a", each, 1) {
			m.Key = nil
			src.give(m)
		}
		src.await(t, (round+1)*each)
	}
	run.finish(src)
	for _, p := range c.PartitionInfos("a") {
		if p.HighWatermark == 0 {
			t.Errorf("partition %d was not used", p.Partition)
		}
	}
	if n := r.obs.count("sent ", "a"); n > 4*rounds*each/5 {
		t.Errorf("%d records went out in %d batches", rounds*each, n)
	}
}

func TestLinger(t *testing.T) {
	t.Parallel()
	const linger = 2 * time.Second
	c := newCluster(t, kfake.SeedTopics(1, "a"))
	cfg := c.config()
	cfg.Linger, cfg.BatchSize = linger, 1000
	r := newRig(t, cfg)
	src := newSource()
	run := r.start(t, src)
	start := time.Now()
	for _, m := range messages("a", 5, 1) {
		src.give(m)
	}
	src.await(t, 5)
	if took, n := time.Since(start), r.obs.count("sent ", "a"); took < linger || n != 1 {
		t.Errorf("5 records that could wait for each other went out in %d batches, after %v", n, took)
	}
	run.finish(src)
}

func TestFullBatchesDoNotLinger(t *testing.T) {
	t.Parallel()
	cfg := newCluster(t, kfake.SeedTopics(1, "a")).config()
	cfg.Linger, cfg.BatchSize = time.Hour, 1000
	src := newSource(messages("a", 300, 1)...)
	run := newRig(t, cfg).start(t, src)
	src.await(t, 200)
	run.stop(deadline)
}
