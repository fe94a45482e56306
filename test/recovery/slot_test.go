package recovery_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/judge"
	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
)

func TestSlotDroppedInvalidatedAndRecreated(t *testing.T) {
	onBothVersions(t, func(t *testing.T, server pgserver.Config) {
		r := start(t, deployment.Config{Server: server})
		r.survive("slot_missing", r.DropSlot)
		r.survive("slot_lost", func() { r.Outage(r.InvalidateSlot) })
		r.survive("slot_recreated", func() {
			r.Outage(func() {
				r.DropSlot()
				r.CreateSlot()
			})
		})
		r.RequireDelivered()
		r.Relay("-verify", "true").MustEnd(t, 0, "OK: all")
		r.Relay("-check").MustEnd(t, 0, "delivery survives a failover")
	})
}

// A new process has only the progress row to tell the slots apart.
func TestSlotRecreatedWhileRelayIsStopped(t *testing.T) {
	t.Parallel()
	r := start(t, deployment.Config{FakeKafka: true})
	r.relay.Stop(t)
	r.AwaitWrites()
	r.DropSlot()
	r.CreateSlot()
	r.restart()
	r.awaitLog(0, `"cause":"slot_recreated"`)
	r.awaitCheckpoint()
	r.RequireDelivered()
}

func TestRestartsCauseNoRecoveryAndNoDuplicates(t *testing.T) {
	t.Parallel()
	r := start(t, deployment.Config{FakeKafka: true})
	for range 4 {
		r.Exec(`CHECKPOINT`) // lets restart_lsn advance
		r.AwaitDelivery()
		r.relay.Stop(t)
		if log := r.relay.Stderr(); strings.Contains(log, startedMessage) {
			t.Fatalf("a restart caused a recovery:\n%s", log)
		}
		r.AwaitWrites()
		r.restart()
	}
	r.must(r.Judge().ExactlyOnce())
}

// A checkpoint does not cover its gaps: their events were not yet committed, or not yet acknowledged, when it was stored.
func TestRecoveryDuplicatesOnlyEventsAfterCheckpoint(t *testing.T) {
	t.Parallel()
	r := start(t, deployment.Config{FakeKafka: true})
	var checkpointed []string
	r.survive("slot_missing", func() {
		r.Outage(func() {
			checkpointed = deployment.Query[[]string](r.Deployment, `SELECT array_agg(id::text) FROM outbox, outbox_relay
				WHERE position <= done AND NOT EXISTS (SELECT FROM unnest(gap_lo, gap_hi) gap(lo, hi) WHERE position BETWEEN lo AND hi)`)
			r.DropSlot()
		})
	})
	if len(checkpointed) == 0 {
		t.Fatal("the checkpoint covers no event")
	}
	report := r.RequireDelivered()
	for _, duplicate := range report.Repeated {
		if slices.Contains(checkpointed, duplicate.ID) || duplicate.Times > 2 {
			t.Errorf("event %s arrived %d times", duplicate.ID, duplicate.Times)
		}
	}
}

func TestKafkaDownDuringRecovery(t *testing.T) {
	onBothVersions(t, func(t *testing.T, server pgserver.Config) {
		r := start(t, deployment.Config{Server: server, FakeKafka: true})
		r.survive("slot_missing", func() {
			r.SetKafkaDown(true)
			r.awaitStalledCheckpoint() // a checkpoint must wait for acknowledgements
			r.DropSlot()
			r.Await(`SELECT mode = 'polling' AND lease_until > now() FROM outbox_relay`)
			for range 4 {
				r.AwaitWrites()
			}
			if deployment.Query[bool](r.Deployment, `SELECT EXISTS (SELECT FROM pg_replication_slots)`) {
				t.Error("a new slot retains WAL although polling has not caught up")
			}
			r.SetKafkaDown(false)
		})
		r.RequireDelivered()
	})
}

// The writer's position is below events that were delivered long before it commits.
func TestCheckpointKeepsGapOfOpenWriter(t *testing.T) {
	t.Parallel()
	r := start(t, deployment.Config{FakeKafka: true})
	commit := r.openWriter()
	r.awaitCheckpointWithGap()
	r.survive("slot_missing", func() {
		r.Outage(func() {
			commit()
			r.DropSlot()
		})
	})
	r.RequireDelivered()
}

func TestCheckpointKeepsGapOfPreparedTransaction(t *testing.T) {
	t.Parallel()
	r := start(t, deployment.Config{Server: pgserver.Config{Settings: map[string]string{"max_prepared_transactions": "1"}}})
	r.Exec(`BEGIN; ` + r.InsertSQL() + `; PREPARE TRANSACTION 'late'`)
	r.awaitCheckpointWithGap()
	r.survive("slot_missing", func() {
		r.dropSlotInOutage()
		r.AwaitDelivery()
		r.Exec(`COMMIT PREPARED 'late'`)
	})
	r.RequireDelivered()
}

func TestEventsFlowWhileTransactionDelaysNewSlot(t *testing.T) {
	t.Parallel()
	r := start(t, deployment.Config{FakeKafka: true})
	r.survive("slot_missing", func() {
		commit := r.openWriter()
		r.dropSlotInOutage()
		r.Await(slotCreationWaitsSQL)
		r.AwaitDelivery()
		r.relay.AwaitReady(t)
		r.awaitMetric("mode_switch_pending", func(v float64) bool { return v == 1 })
		commit()
	})
	r.RequireDelivered()
}

// Newer events of a key have been streamed by then, so only completeness is promised.
func TestRowsLeftOutByPublicationAreRecovered(t *testing.T) {
	t.Parallel()
	r := start(t, deployment.Config{FakeKafka: true})
	unpublish := func() {
		r.Exec(`ALTER PUBLICATION outbox_relay DROP TABLE outbox`)
		r.AwaitWrites()
		r.Exec(`ALTER PUBLICATION outbox_relay ADD TABLE outbox`)
	}
	r.survive("rows_not_streamed", unpublish)
	r.survive("rows_not_streamed", func() { r.Outage(unpublish) })
	r.requireComplete()
	if stale := judge.StaleKeys(r.Committed(), r.Consumer.Records()); len(stale) > 0 {
		t.Errorf("keys that end on an old event: %v", stale)
	}
}

func TestRecoveryAfterPrintedSetup(t *testing.T) {
	t.Parallel()
	r := setUpByScript(t, deployment.Config{FakeKafka: true})
	r.SetUpPruner()
	r.CreateSlot() // so that -slot.create plays no part
	r.begin()
	r.Pruner("-interval", "1s")
	r.survive("slot_missing", r.dropSlotInOutage)
	r.awaitRunningPruner("outbox")
	r.RequireDelivered()
}
