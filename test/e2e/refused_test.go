package e2e_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/schema/outbox"
	"github.com/outbox-relay/outbox-relay/test/harness/judge"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// laxTable takes rows that can never be events.
const laxTable = `CREATE TABLE outbox (id uuid, aggregatetype text, aggregateid text, type text, payload text)`

// refused are rows of which Kafka can never take an event, and why.
var refused = []struct {
	aggregateType string // NULL if empty
	payload       string
	reason        string
	mend          string // an option, or what else the relay names
}{
	{"Order Item", "x", "INVALID_TOPIC_EXCEPTION", "outbox.event.Order Item"},
	{"", "x", "ROW_NOT_ROUTABLE", "aggregatetype"},
	{"big", strings.Repeat("x", 3<<20), "RECORD_TOO_LARGE", "max.request.size"},
	{"small", strings.Repeat("y", 100_000), "MESSAGE_TOO_LARGE", "max.message.bytes="},
}

// newRefusingRig has the topics of these rows, as far as they can exist. One of them takes only small records.
func newRefusingRig(t testing.TB) *rig {
	t.Helper()
	r := newRig(t, setup{table: laxTable})
	for kind, limit := range map[string]string{"big": "10000000", "small": "20000"} {
		makeTopic(t, r.topics()[0]+"."+kind, map[string]string{"max.message.bytes": limit})
	}
	return r
}

func makeTopic(t testing.TB, topic string, config map[string]string) {
	t.Helper()
	if err := kafkatest.Shared(t).CreateTopic(wait.Context(t, patience), topic, 1, 1, config); err != nil {
		t.Fatal(err)
	}
	dropTopic(t, topic)
}

// dropTopic deletes a topic when the test ends.
func dropTopic(t testing.TB, topic string) {
	t.Cleanup(func() {
		if err := kafkatest.Shared(t).DeleteTopic(context.Background(), topic); err != nil {
			t.Error(err)
		}
	})
}

// insertRefused commits one of the rows and returns its id.
func (r *rig) insertRefused(t testing.TB, n int) string {
	t.Helper()
	row := refused[n]
	if !strings.Contains(row.aggregateType, " ") && row.aggregateType != "" {
		row.aggregateType = r.types[0] + "." + row.aggregateType
	}
	id := outbox.NewID()
	r.run(t, `INSERT INTO outbox VALUES ($1, nullif($2, ''), 'k', 'Changed', $3)`, id, row.aggregateType, row.payload)
	return id
}

// TestEventThatKafkaCanNeverTakeStopsTheRelay commits one event that can be relayed, and one that cannot be. The first
// arrives once, however often the relay is started again.
func TestEventThatKafkaCanNeverTakeStopsTheRelay(t *testing.T) {
	t.Parallel()
	r := newRefusingRig(t)
	var good []judge.Committed
	for n, row := range refused {
		t.Run(row.reason, func(t *testing.T) {
			r.slot = fmt.Sprintf("%s_%d", r.slot, n) // begins behind the refused row before
			options := []string{"-slot.create", "-snapshot.mode=no_data"}
			r.setUp(t, options...)
			p := r.stream(t, options...)
			good = append(good, r.insert(t, "k")...)
			bad := r.insertRefused(t, n)
			words := []string{bad, row.mend, "-skip.lsn", "errors.deadletterqueue.topic.name"}
			p.MustEnd(t, exitHuman, words...)
			r.launch(t).MustEnd(t, exitHuman, words...)
		})
	}
	r.arrive(t, good)
	once(t, r.judge(t, good))
}

// TestEventsThatCannotBeSentAreDeadLetters commits the same rows between events that can be sent. The latter arrive once and in
// order; the others are in the dead-letter topic, whole and with the reason; and all is confirmed.
func TestEventsThatCannotBeSentAreDeadLetters(t *testing.T) {
	t.Parallel()
	r := newRefusingRig(t)
	dead := r.types[0] + ".dead" // not of the form of the events' topics
	dropTopic(t, dead)           // which the relay makes
	options := []string{"-errors.tolerance", "all", "-errors.deadletterqueue.topic.name", dead}
	p := r.stream(t, options...)
	var good []judge.Committed
	var want []string
	for n, row := range refused {
		good = append(good, r.insert(t, "k")...)
		want = append(want, fmt.Sprintf("%s %s %s", r.insertRefused(t, n), row.reason, r.slot))
	}
	good = append(good, r.insert(t, "k")...)
	once(t, r.finish(t, p, good))
	r.stream(t, options...).Stop(t) // to which nothing is left
	once(t, r.judge(t, good))

	for i, letter := range kafkatest.Read(t, kafkatest.Shared(t).Addrs(), kafkatest.Count(len(want)), dead) {
		reason, _, _ := strings.Cut(kafkatest.Header(letter, "__connect.errors.exception.message"), ":")
		got := fmt.Sprintf("%s %s %s", kafkatest.Header(letter, "id"), reason, kafkatest.Header(letter, "__connect.errors.connector.name"))
		if i >= len(want) || got != want[i] {
			t.Fatalf("dead letter %d is %q, want %q", i, got, want)
		}
		if !strings.Contains(string(letter.Value), refused[i].payload) {
			t.Errorf("%s: the dead letter has not the event's payload", reason)
		}
	}
}
