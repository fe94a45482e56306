package recovery_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/sr/srfake"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/judge"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

func TestStandbyRelay(t *testing.T) {
	t.Parallel()
	r := start(t, deployment.Config{FakeKafka: true})
	other := r.Relay().Listening(t)
	other.Await(t, 0, "waiting for the replication slot")
	for _, fault := range []func(){r.DropSlot, r.dropSlotInOutage} {
		fault()
		r.AwaitWrites()
		r.awaitCheckpoint()
	}
	if n := strings.Count(r.relay.Stderr()+other.Stderr(), startedMessage); n != 2 {
		t.Errorf("two losses caused %d recoveries", n)
	}

	// The leader dies in the middle of the next recovery.
	commit := r.openWriter()
	r.DropSlot()
	r.Await(slotCreationWaitsSQL)
	if status, err := other.Status(r.Context()); err == nil && status.State != "waiting_for_slot" {
		r.relay, other = other, r.relay
	}
	r.relay.Kill(t)
	r.relay = other
	commit()
	r.AwaitWrites()
	r.awaitCheckpoint()
	r.RequireDelivered()
}

func TestSeveralTables(t *testing.T) {
	t.Parallel()
	r := start(t, deployment.Config{Schemas: []string{"public", "billing"}, FakeKafka: true})
	r.survive("slot_missing", r.dropSlotInOutage)
	r.RequireDelivered()
}

// Before version 17, the position of a partitioned table is a default and not an identity.
func TestPartitionedTable(t *testing.T) {
	onBothVersions(t, func(t *testing.T, server pgserver.Config) {
		r := start(t, deployment.Config{Server: server, Table: `CREATE TABLE outbox (` + deployment.Columns + `, PRIMARY KEY (id)) PARTITION BY HASH (id);
			CREATE TABLE outbox_0 PARTITION OF outbox FOR VALUES WITH (MODULUS 2, REMAINDER 0);
			CREATE TABLE outbox_1 PARTITION OF outbox FOR VALUES WITH (MODULUS 2, REMAINDER 1)`, FakeKafka: true})
		r.survive("slot_missing", r.dropSlotInOutage)
		r.RequireDelivered()
	})
}

func TestAvroAndDeadLetters(t *testing.T) {
	t.Parallel()
	registry := srfake.New()
	t.Cleanup(registry.Close)
	deadTopic := kafkatest.UniquePrefix(t) + "dead"
	kafkatest.Topic(t, kafkatest.Shared(t), deadTopic, 1)
	r := start(t, deployment.Config{
		Table:        `CREATE TABLE outbox (` + deployment.Columns + `, PRIMARY KEY (id)); ALTER TABLE outbox ALTER aggregatetype DROP NOT NULL`,
		IgnoreValues: true,
		Options: []string{
			"value.converter=avro",
			"value.converter.schema.registry.url=" + registry.URL(),
			"errors.tolerance=all",
			"errors.deadletterqueue.topic.name=" + deadTopic,
		},
	})
	var unroutable []judge.Committed
	insertUnroutable := func() {
		id := deployment.Query[string](r.Deployment, `INSERT INTO outbox (id, aggregateid, type) VALUES (gen_random_uuid(), 'k', 'T') RETURNING id::text`)
		unroutable = append(unroutable, judge.Committed{ID: id})
	}
	insertUnroutable()
	r.survive("slot_missing", func() {
		r.Outage(func() {
			insertUnroutable()
			r.DropSlot()
		})
	})
	r.RequireDelivered() // also compares each duplicate's bytes with the original's
	r.must(r.Read(deadTopic).WaitFor(r.Context(), unroutable))
	r.Relay("-verify", "true").MustEnd(t, 0, "2 in the dead-letter topic")
}

func TestSetupOnLiveTable(t *testing.T) {
	t.Parallel()
	r := &rig{Deployment: deployment.New(t, deployment.Config{FakeKafka: true}).RecordSlot(), t: t}
	r.relay = r.Relay("-slot.create").Streaming(t)
	r.StartWriting()
	r.Relay("-check").MustEnd(t, 0, "would not survive a failover", "-slot.recover")
	r.ApplyDDL("-slot.recover")
	r.AwaitDelivery()
	r.relay.Stop(t)
	r.relay = r.Relay("-slot.recover").Listening(t)
	r.awaitCheckpoint()
	r.survive("slot_missing", r.dropSlotInOutage)
	r.RequireDelivered()
}

// Debezium's default snapshot mode must not make a recovery send the whole table.
func TestExistingSerialColumnAndInitialSnapshot(t *testing.T) {
	t.Parallel()
	r := &rig{t: t, Deployment: deployment.New(t, deployment.Config{
		Table:   `CREATE TABLE outbox (` + deployment.Columns + `, position bigserial PRIMARY KEY)`,
		Options: []string{"slot.recover=true", "snapshot.mode=initial"},
	})}
	oldest := deployment.Query[string](r.Deployment, r.InsertSQL()+` RETURNING id::text`)
	r.StartWriting()
	r.ApplyDDL()
	r.relay = r.Relay("-slot.create").Listening(t)
	r.AwaitWrites()
	r.awaitCheckpoint()
	r.survive("slot_missing", r.dropSlotInOutage)
	for _, duplicate := range r.RequireDelivered().Repeated {
		if duplicate.ID == oldest {
			t.Error("the recovery repeated the snapshot")
		}
	}
}

func TestTransactionalRelaySendsNoDuplicates(t *testing.T) {
	t.Parallel()
	r := start(t, deployment.Config{Options: []string{"transactional.id=" + kafkatest.UniquePrefix(t) + "relay", "topic.creation.enable=true"}})
	r.survive("slot_missing", func() {
		commit := r.openWriter() // holds the checkpoint back, so that delivered events are polled again
		r.AwaitDelivery()
		r.Outage(func() {
			commit()
			r.DropSlot()
		})
	})
	r.must(r.Judge().ExactlyOnce())
	r.Relay("-verify", "true").MustEnd(t, 0, "OK: all")
}

// Debezium's default publication also carries the relay's own writes to the progress table.
func TestPublicationForAllTables(t *testing.T) {
	t.Parallel()
	r := setUp(t, deployment.Config{FakeKafka: true})
	r.Exec(`DROP PUBLICATION outbox_relay; CREATE PUBLICATION outbox_relay FOR ALL TABLES`)
	r.begin()
	r.survive("slot_missing", r.dropSlotInOutage)
	r.RequireDelivered()
}

func TestTableThatWasEmptyAtCheckpoint(t *testing.T) {
	t.Parallel()
	r := setUp(t, deployment.Config{FakeKafka: true})
	r.relay = r.Relay().Streaming(t)
	r.awaitCheckpoint()
	r.survive("slot_missing", func() {
		r.Outage(func() {
			r.Exec(`BEGIN; ` + r.InsertSQL() + `; ROLLBACK`) // the first position stays unused
			r.StartWriting()
			r.DropSlot()
		})
	})
	r.RequireDelivered()
}

// awaitPruned runs the pruner until it has deleted every row that exists now.
func (r *rig) awaitPruned() {
	r.t.Helper()
	highest := deployment.Query[int64](r.Deployment, `SELECT max(position) FROM outbox`)
	r.AwaitWrites()
	r.awaitCheckpoint()
	r.pruneUntil(fmt.Sprintf(`SELECT min(position) > %d FROM outbox`, highest))
}

func (r *rig) pruneUntil(condition string) {
	r.t.Helper()
	wait.Until(r.t, deployment.Timeout, condition, func(context.Context) error {
		output, code := r.Shell(`outbox-pruner -config outbox.conf -once`)
		if code != 0 || !deployment.Query[bool](r.Deployment, condition) {
			return fmt.Errorf("exit code %d:\n%s", code, output)
		}
		return nil
	})
}

func TestPrunerRunsThroughRecovery(t *testing.T) {
	onBothVersions(t, func(t *testing.T, server pgserver.Config) {
		r := setUp(t, deployment.Config{Server: server, FakeKafka: true})
		r.begin()
		pruner := r.Pruner("-interval", "1s")
		r.Await(`SELECT min(position) > 25 FROM outbox`)
		r.survive("slot_missing", r.DropSlot)
		highest := deployment.Query[int64](r.Deployment, `SELECT max(position) FROM outbox`)
		r.Await(`SELECT min(position) > $1 FROM outbox`, highest)

		// On an idle table, only the anchor is left to show that no other job deletes rows.
		r.StopWriting()
		r.awaitCheckpoint()
		r.Await(`SELECT count(*) = 1 FROM outbox`)
		r.survive("slot_lost", func() {
			r.Outage(func() {
				r.StartWriting()
				r.InvalidateSlot()
			})
		})
		r.RequireDelivered()
		r.Await(`SELECT count(*) = 1 FROM outbox`)
		if !pruner.Running() {
			t.Error("the pruner has exited")
		}
	})
}
