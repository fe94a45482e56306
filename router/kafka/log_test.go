package kafka_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/outbox-relay/outbox-relay/router/kafka"
)

// loggedDeadLetters returns the reason, id and count of each line about dead letters.
func (r *rig) loggedDeadLetters(t *testing.T) (lines []string) {
	t.Helper()
	for text := range strings.Lines(r.log.String()) {
		var line struct {
			Reason, ID string
			Count      int
		}
		if err := json.Unmarshal([]byte(text), &line); err != nil {
			t.Fatal(err)
		}
		if line.Count > 0 {
			lines = append(lines, fmt.Sprint(line.Reason, " ", line.ID, " ", line.Count))
		}
	}
	return lines
}

func TestLogAccountsForEveryDeadLetter(t *testing.T) {
	t.Parallel()
	r := newRig(t, newCluster(t).withDeadLetters())
	var all []*kafka.Message
	for i, reason := range []string{"A", "A", "B", "A", "C", "B"} {
		m := message("", "k", i)
		m.Refused = &kafka.Refusal{Stage: kafka.StageRoute, Partition: -1, Reason: reason}
		all = append(all, m)
	}
	src := newSource(all...)
	run := r.start(t, src)
	src.await(t, len(all))
	want := []string{"A event-0 1", "B event-2 1", "C event-4 1"}
	if diff := cmp.Diff(want, r.loggedDeadLetters(t)); diff != "" {
		t.Errorf("before the end:\n%s", diff)
	}
	run.finish(src)
	if diff := cmp.Diff(append(want, "A event-3 2", "B event-5 1"), r.loggedDeadLetters(t)); diff != "" {
		t.Errorf("after the end:\n%s", diff)
	}
}

func TestLeaderChangeIsLoggedOnlyIfItLasts(t *testing.T) {
	t.Parallel()
	for reason, code := range map[string]*kerr.Error{"NOT_LEADER_OR_FOLLOWER": kerr.NotLeaderForPartition, "UNKNOWN_TOPIC_OR_PARTITION": kerr.UnknownTopicOrPartition} {
		c := newCluster(t, kfake.SeedTopics(1, "a"))
		r := newRig(t, c.config())
		c.Fault(kfake.Fault{Keys: produceKey, Err: code, Count: 1})
		r.runAll(t, newSource(message("a", "k", 0)))
		if log := r.log.String(); log != "" || r.obs.failed(reason) != 1 {
			t.Errorf("%s: want one counted failure and no log, got %v and\n%s", reason, r.obs.counts, log)
		}
	}
	c := newCluster(t, kfake.SeedTopics(1, "a"))
	r := newRig(t, c.config())
	c.Fault(kfake.Fault{Keys: produceKey, Err: kerr.NotLeaderForPartition, Count: -1})
	r.start(t, newSource(message("a", "k", 0)))
	eventually(t, "a warning", func() bool { return strings.Contains(r.log.String(), "cannot send to Kafka, retrying") })
}

func TestRecreatedTopicIsAWarning(t *testing.T) {
	t.Parallel()
	const warning = "outbox-relay -verify true"
	for _, seenMissing := range []bool{true, false} {
		c := newCluster(t)
		r := newRig(t, c.config())
		src := newSource(message("a", "k", 0))
		run := r.start(t, src)
		r.troubled(t, "does not exist")
		c.create(t, "a", 1)
		src.await(t, 1)
		if log := r.log.String(); strings.Contains(log, warning) || !strings.Contains(log, "missing topic is now available") {
			t.Errorf("a topic that is created for the first time has lost nothing:\n%s", log)
		}
		r.connected(t, true) // or the status could still show the first absence
		if err := c.DeleteTopic("a"); err != nil {
			t.Fatal(err)
		}
		if seenMissing {
			src.give(message("a", "k", 1))
			r.troubled(t, "does not exist")
			c.create(t, "a", 1)
			// The retried record can be acknowledged before the metadata lookup that notices the new topic.
			eventually(t, "the warning", func() bool { return strings.Contains(r.log.String(), warning) })
			run.finish(src)
		} else {
			run.finish(src)
			c.create(t, "a", 1)
			r.runAll(t, newSource(message("a", "k", 1)))
		}
		if log := r.log.String(); strings.Count(log, warning) != 1 {
			t.Errorf("seen missing: %t: want one warning in\n%s", seenMissing, log)
		}
	}
}
