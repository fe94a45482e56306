package deadletters_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/judge"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkaserver"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// compact waits until the broker's cleaner has left at most some records. It calls write to start new segments.
func (r *rig) compact(cluster *kafkaserver.Cluster, topic string, records int, write func()) {
	r.t.Helper()
	for name, value := range map[string]string{"cleanup.policy": "compact", "segment.ms": "1", "min.cleanable.dirty.ratio": "0"} {
		if err := cluster.SetTopicConfig(r.Context(), topic, name, value); err != nil {
			r.t.Fatal(err)
		}
	}
	attempt, writeAt := 0, 1
	wait.Until(r.t, deployment.Timeout, topic+" is compacted", func(ctx context.Context) error {
		if attempt++; attempt == writeAt { // steady writes would outrun a slow cleaner
			write()
			writeAt *= 2
		}
		reader, err := judge.NewConsumer(judge.ConsumerConfig{Brokers: cluster.Addrs(), Topics: []string{topic}})
		if err != nil {
			return err
		}
		defer reader.Close()
		left, err := reader.Written(ctx)
		if err == nil && left > records {
			return fmt.Errorf("it has %d records", left)
		}
		return err
	})
}

// prune returns the log of one successful pass.
func (r *rig) prune() string {
	r.t.Helper()
	return r.MustShell("outbox-pruner -config outbox.conf -once")
}

func TestJoinedRangesWithCompaction(t *testing.T) {
	t.Parallel()
	cluster := kafkatest.New(t, kafkaserver.Config{Settings: map[string]string{"log.cleaner.backoff.ms": "100"}})
	t.Run("large discard", func(t *testing.T) {
		inBothModes(t, func(t *testing.T, mode string) { testLargeDiscard(t, cluster, mode) })
	})
	t.Run("compacted dead letters", func(t *testing.T) {
		t.Parallel()
		r := newRigWith(t, polling, deployment.Recommended, deployment.Config{Kafka: cluster})
		r.start()
		r.Exec(`INSERT INTO outbox (id, aggregatetype, aggregateid, type, payload)
			SELECT gen_random_uuid(), CASE n % 2 WHEN 0 THEN 'not a topic' ELSE $1 END, n / 4, 'Changed', '{"version": 1}'
			FROM generate_series(2, 1200) n`, r.AggregateType("public"))
		r.awaitStored()
		r.compact(cluster, r.deadTopic, 500, func() { r.scatter(1) })
		if err := cluster.SetTopicConfig(r.Context(), r.deadTopic, "cleanup.policy", "delete"); err != nil {
			t.Fatal(err)
		}
		ids := deployment.Query[[]string](r.Deployment, `SELECT array_agg(id::text) FROM outbox WHERE `+invalidRows)
		r.Exec(`UPDATE outbox SET aggregatetype = $1 WHERE `+invalidRows, r.AggregateType("public"))
		r.Relay("-resend=dead-letters", "-resend.confirm").MustEnd(t, 0)
		requireIDs(t, cluster.Addrs(), r.Topic("public"), ids)
	})
}

func testLargeDiscard(t *testing.T, cluster *kafkaserver.Cluster, mode string) {
	t.Helper()
	r := newRigWith(t, mode, deployment.Recommended, deployment.Config{Kafka: cluster})
	r.start()
	r.scatter(400)
	r.compact(cluster, r.Topic("public"), 100, func() { r.scatter(10) })
	r.Exec(`DELETE FROM outbox WHERE ` + invalidRows)
	if log := r.prune(); !strings.Contains(log, "-resend dead-letters") || !strings.Contains(log, "discarded") {
		t.Errorf("the pruner does not say how a discard ends:\n%s", log)
	}
	admin := kadm.NewClient(kafkatest.NewClient(t, cluster))
	_, before := endOffsets(t, admin, r.Topic("public"))
	r.Relay("-resend=dead-letters", "-resend.confirm").MustEnd(t, 0)
	if _, after := endOffsets(t, admin, r.Topic("public")); after != before {
		t.Errorf("%d delivered events were sent again", after-before)
	}
	r.prune()
	if rows := deployment.Query[int](r.Deployment, `SELECT count(*) FROM outbox`); rows > 1 {
		t.Errorf("the pruner still keeps %d rows", rows)
	}
}
