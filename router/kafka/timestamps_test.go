package kafka_test

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/outbox-relay/outbox-relay/router/kafka"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
)

// Kafka would delete a record on arrival if it had waited for longer than its topic's retention.
func TestRecordThatWaitedIsStampedWhenItIsSent(t *testing.T) {
	t.Parallel()
	start := time.Now().Truncate(time.Second).UnixMilli()
	const second, week = 1000, 7 * 24 * 3600 * 1000
	type stamp struct {
		read  int64
		clock bool
	}
	// send returns the timestamps that a partition stores, with one batch for each record.
	send := func(stamps ...stamp) (stored []int64) {
		c := newCluster(t, kfake.SeedTopics(1, "a"))
		cfg := c.config()
		cfg.BatchSize = 1
		all := messages("a", len(stamps), 1)
		for i, m := range all {
			m.Timestamp, m.ClockTimestamp = stamps[i].read, stamps[i].clock
		}
		newRig(t, cfg).runAll(t, newSource(all...))
		for _, record := range kafkatest.Read(t, cfg.BootstrapServers, kafkatest.Count(len(all)), "a") {
			stored = append(stored, record.Timestamp.UnixMilli())
		}
		return stored
	}

	got := send(stamp{start - week, true}, stamp{start - second, true}, stamp{start - week, false})
	if got[0] < start || !kafka.IsRestamped(got[0]) {
		t.Errorf("a record that waited for a week has the time %d, want a whole second from %d on", got[0], start)
	}
	if got[1] < got[0] {
		t.Errorf("the timestamps go back from %d to %d", got[0], got[1])
	}
	if got[2] != start-week {
		t.Errorf("a column's time became %d", got[2])
	}

	const future = 60 * second // stays recent on a slow machine
	got = send(stamp{start + future + 7, true}, stamp{start + future + second, true})
	if got[0] != start+future+7 || kafka.IsRestamped(got[1]) {
		t.Errorf("records that did not wait have the times %v", got)
	}
}
