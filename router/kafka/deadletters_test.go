package kafka_test

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/outbox-relay/outbox-relay/router/kafka"
)

const deadTopic = "dead"

// withDeadLetters is the configuration with a dead-letter topic.
func (c *cluster) withDeadLetters() kafka.Config {
	cfg := c.config()
	cfg.DeadLetters = kafka.DeadLetters{Topic: deadTopic, Context: true, Connector: "slot"}
	return cfg
}

// header is the text of one of Connect's error headers, and "(none)" if there is none.
func header(r *kgo.Record, name string) string {
	for _, h := range r.Headers {
		if h.Key == "__connect.errors."+name {
			return string(h.Value)
		}
	}
	return "(none)"
}

// checkDeadLetters demands that exactly these messages are dead letters, whole and in this
// order, that all others of topic a arrived once and in order, and that everything
// was acknowledged once.
func checkDeadLetters(t *testing.T, c *cluster, src *source, bad ...*kafka.Message) {
	t.Helper()
	letters := readAll(t, c, deadTopic)
	if len(letters) != len(bad) {
		t.Fatalf("%d dead letters, want %d", len(letters), len(bad))
	}
	for i, m := range bad {
		if r := letters[i]; !bytes.Equal(r.Value, m.Value) || !bytes.Equal(r.Key, m.Key) || !bytes.Equal(r.Headers[0].Value, m.Headers[0].Value) {
			t.Errorf("dead letter %d is %s of %s, want %s", i, r.Headers[0].Value, r.Key, m.Headers[0].Value)
		}
	}
	checkOnce(t, c, "a", src, bad...)
}

func TestDeadLetterCarriesConnectsHeaders(t *testing.T) {
	t.Parallel()
	refused := func(m *kafka.Message) {}
	row := func(m *kafka.Message) { // that never became a record
		m.Topic, m.Refused = "", &kafka.Refusal{Stage: kafka.StageRoute, Partition: -1, Reason: "ROW", Detail: "column is null"}
	}
	sent := []string{"topic=a", "partition=0", "offset=4294967297", "connector.name=slot", "task.id=0", "stage=KAFKA_PRODUCE",
		"class.name=org.apache.kafka.connect.runtime.WorkerSourceTask", "exception.class.name=org.apache.kafka.common.InvalidRecordException",
		"exception.message=INVALID_RECORD: it is odd",
		"exception.stacktrace=org.apache.kafka.common.InvalidRecordException: INVALID_RECORD: it is odd\n"}
	routed := []string{"topic=", "partition=-1", "offset=4294967297", "connector.name=slot", "task.id=0", "stage=TRANSFORMATION",
		"class.name=io.debezium.transforms.outbox.EventRouter", "exception.class.name=org.apache.kafka.connect.errors.DataException",
		"exception.message=ROW: column is null",
		"exception.stacktrace=org.apache.kafka.connect.errors.DataException: ROW: column is null\n"}
	for _, c := range []struct {
		name    string
		change  func(*kafka.Message)
		context bool
		want    []string
	}{
		{"refused by a broker", refused, true, sent},
		{"without context", refused, false, nil},
		{"refused by the source", row, true, routed},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			cl := newCluster(t, kfake.SeedTopics(1, "a"))
			cfg := cl.withDeadLetters()
			cfg.DeadLetters.Context = c.context
			cl.ControlKey(int16(kmsg.Produce), func(req kmsg.Request) (kmsg.Response, error, bool) {
				cl.KeepControl()
				return refusal(req, kerr.InvalidRecord.Code, 1), nil, holdsValue("000001")(req)
			})
			src := newSource(messages("a", 3, 1)...)
			bad := src.given[1]
			c.change(bad)
			newRig(t, cfg).runAll(t, src)
			checkDeadLetters(t, cl, src, bad)
			letter := readAll(t, cl, deadTopic)[0]
			var got []string
			for _, h := range letter.Headers[1:] {
				got = append(got, strings.TrimPrefix(h.Key, "__connect.errors.")+"="+string(h.Value))
			}
			if diff := cmp.Diff(c.want, got); diff != "" || letter.Timestamp.UnixMilli() != bad.Timestamp {
				t.Errorf("timestamp %v, want %d; headers differ: %s", letter.Timestamp, bad.Timestamp, diff)
			}
		})
	}
}

// A whole topic that takes nothing: nobody waits for it, and it is not asked in a
// tight loop.
func TestRefusedTopicBecomesDeadLetter(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name  string
		fault kfake.Fault
	}{
		{"no right to write", kfake.Fault{Keys: produceKey, Err: kerr.TopicAuthorizationFailed}},
		{"no right to see", kfake.Fault{Keys: metadataKey, Err: kerr.TopicAuthorizationFailed}},
		{"no name for the broker", kfake.Fault{Keys: metadataKey, Err: kerr.InvalidTopicException}},
		{"no such topic", kfake.Fault{Keys: metadataKey, Err: kerr.UnknownTopicOrPartition}},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			cl := newCluster(t, kfake.SeedTopics(2, "a", "b"))
			r := newRig(t, cl.withDeadLetters())
			c.fault.Topic, c.fault.Count = "b", -1
			cl.Fault(c.fault)
			all := messages("a", 2000, 10)
			var bad []*kafka.Message
			for i := 1; i < len(all); i += 2 {
				all[i].Topic = "b"
				bad = append(bad, all[i])
			}
			src := newSource(all...)
			r.runAll(t, src)
			checkOnce(t, cl, "a", src)
			if n := r.obs.count("dead letter ", c.fault.Err.Message); n != len(bad) {
				t.Errorf("%d dead letters, want %d", n, len(bad))
			}
			if n := r.obs.failed(c.fault.Err.Message); n > 1000 { // in the seconds before they become dead letters
				t.Errorf("the topic was asked for %d times", n)
			}
		})
	}
}

// A batch is appended, its answer is lost, and then it is refused: an identity that
// is used again under the same numbers would make the next batch a repeat of it, and
// lose it.
func TestRefusedInDoubt(t *testing.T) {
	t.Parallel()
	c := newCluster(t, kfake.SeedTopics(1, "a", deadTopic))
	r := newRig(t, c.withDeadLetters())
	var requests atomic.Int32
	c.ControlKey(int16(kmsg.Produce), func(req kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		switch requests.Add(1) {
		case 1:
			c.loseAnswer()
		case 2:
			return refusal(req, kerr.InvalidRecord.Code, 0, 1, 2, 3, 4), nil, true
		}
		return nil, nil, false
	})
	all := messages("a", 10, 1)
	src := newSource(all[:5]...)
	run := r.start(t, src)
	src.await(t, 5)
	src.give(all[5:]...) // as many again
	run.finish(src)
	checkOnce(t, c, "a", src)
	if n := len(readAll(t, c, deadTopic)); n != 5 {
		t.Errorf("%d dead letters, want those of the batch in doubt", n)
	}
	if r.obs.count("rebuilt ", "REFUSED_IN_DOUBT") != 1 {
		t.Errorf("counted %v", r.obs.counts)
	}
}

// The first line at once, then silence for a while; every one, and what is in it but
// the value, where that is wanted.
func TestDeadLettersAreLogged(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		each, record bool
		lines        int
	}{{false, false, 2}, {true, false, 5}, {true, true, 5}} {
		t.Run(fmt.Sprint(c.each, c.record), func(t *testing.T) {
			t.Parallel()
			cl := newCluster(t)
			cfg := cl.withDeadLetters()
			cfg.DeadLetters.LogEach, cfg.DeadLetters.LogRecord = c.each, c.record
			r := newRig(t, cfg)
			all := messages("Order Item", 5, 1)
			for _, m := range all {
				m.Value = []byte("secret")
			}
			r.runAll(t, newSource(all...))
			log := r.log.String()
			if n := strings.Count(log, "dead-letter topic"); n != c.lines {
				t.Errorf("%d lines, want %d", n, c.lines)
			}
			if strings.Contains(log, "secret") || strings.Contains(log, "key-0") != c.record {
				t.Errorf("the value is in the log, or the key is not where it is wanted")
			}
			if !containsAll(log, `"id":"event-0"`, `"lsn":"1/0"`, `"reason":"INVALID_TOPIC_EXCEPTION"`, `"topic":"Order Item"`) {
				t.Error("the log does not say which event it was")
			}
		})
	}
}

// While many dead letters wait, no more records are taken: memory stays bounded.
func TestDeadLettersAreBounded(t *testing.T) {
	t.Parallel()
	c := newCluster(t, kfake.SeedTopics(1, "a", deadTopic))
	r := newRig(t, c.withDeadLetters())
	stuck := c.Fault(kfake.Fault{Keys: produceKey, Topic: deadTopic, Err: kerr.NotEnoughReplicas, Count: -1})
	all := messages("Order Item", 10_000, 10)
	src := newSource(slices.Concat([]*kafka.Message{message("a", "k", 10_000)}, all)...)
	run := r.start(t, src)
	src.await(t, 1) // the rest does not wait
	eventually(t, "the dead letters were tried", func() bool { return stuck.Hits() > 10 })
	if s := r.Status(); s.Queued+s.InFlight < 1024 || s.Queued+s.InFlight > 2048 {
		t.Errorf("%d records are held, want between 1024 and one Take more", s.Queued+s.InFlight)
	}
	if n := len(src.ackedMessages()); n != 1 {
		t.Errorf("%d records were acknowledged before their dead letters", n-1)
	}
	stuck.Remove()
	run.finish(src)
	checkDeadLetters(t, c, src, all...)
}
