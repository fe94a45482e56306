package database_test

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
)

// A slot that the relay could never read would retain WAL indefinitely.
func TestBrokerWithoutTransactionsLeavesNoSlot(t *testing.T) {
	t.Parallel()
	r := newRig(t, outboxTable)
	versions := kversion.Stable()
	for _, key := range []kmsg.Key{kmsg.AddPartitionsToTxn, kmsg.EndTxn} {
		versions.SetMaxKeyVersion(key.Int16(), -1)
	}
	r.bootstrap, _ = kafkatest.NewFake(t, 1, []string{topic}, kfake.MaxVersions(versions))
	const exactlyOnce, advice = "-transactional.id=relay", "-transactional.id="

	r.launch(t, exactlyOnce, "-check").MustEnd(t, exitConfig, "does not support transactions", advice)
	r.launch(t, exactlyOnce).MustEnd(t, exitConfig, "does not support transactions", advice)
	if scalar[bool](t, r.db.DSN, `SELECT EXISTS (SELECT FROM pg_replication_slots WHERE database = current_database())`) {
		t.Error("the failed startup created a slot")
	}

	p := r.stream(t, exactlyOnce, advice)
	r.insert(t, "r1")
	r.records(t, "r1")
	p.Stop(t)
}

// Kafka measures retention from the record's timestamp.
func TestBackdatedEventIsSentWithAWarning(t *testing.T) {
	t.Parallel()
	r := newRig(t, outboxTable, `ALTER TABLE outbox ADD occurred_at timestamp`)
	p := r.stream(t, "-table.field.event.timestamp=occurred_at")
	r.db.Exec(t, `INSERT INTO outbox (id, aggregatetype, aggregateid, occurred_at)
		SELECT id, 'all', 'k', (now() AT TIME ZONE 'UTC') - age::interval
		FROM (VALUES ('recent', '23 hours'), ('unknown', NULL), ('old', '25 hours'), ('older', '1 year')) events (id, age)`)
	r.records(t, "recent", "unknown", "old", "older")
	p.Stop(t)

	const warning = "Kafka measures retention from it"
	if log := p.Stderr(); strings.Count(log, warning) != 1 || !strings.Contains(log, `"id":"old"`) {
		t.Errorf("want one warning, about the event old:\n%s", log)
	}
}

func TestHeartbeatTopicNeedsOnlyOnePartition(t *testing.T) {
	t.Parallel()
	r := newRig(t, outboxTable)
	r.bootstrap, _ = kafkatest.NewFake(t, 1, []string{topic, "beats.shop"})
	p := r.stream(t, "-heartbeat.interval.ms=50", "-topic.heartbeat.prefix=beats", "-topic.prefix=shop", "-topic.creation.default.partitions=3")
	r.insert(t, "r1")
	r.records(t, "r1")
	kafkatest.Read(t, []string{r.bootstrap}, func(all []*kgo.Record) bool { return len(all) > 0 }, "beats.shop")
	p.Stop(t)
	if log := p.Stderr(); strings.Count(log, "fewer partitions") != 1 || !strings.Contains(log, "--topic "+topic) {
		t.Errorf("want a warning only about the topic of the events:\n%s", log)
	}
}
