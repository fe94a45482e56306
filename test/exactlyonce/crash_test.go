package exactlyonce_test

import (
	"context"
	"fmt"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/outbox-relay/outbox-relay/test/harness/kafkaserver"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
	"github.com/outbox-relay/outbox-relay/test/harness/load"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

func TestCrashAtEachStepOfTransaction(t *testing.T) {
	inBothModes(t, func(t *testing.T, mode string) {
		r := newRig(t, setup{mode: mode})
		p := r.start(t)
		for _, step := range []struct {
			request   kmsg.Key
			delivered bool
		}{
			{kmsg.AddPartitionsToTxn, true},
			{kmsg.Produce, true},
			{kmsg.EndTxn, false}, // the aborted receipts must not count
			{kmsg.EndTxn, true},
		} {
			trap := r.hold(step.request, 0)
			r.insert(t, 20)
			held := trap.await(t)
			p.Kill(t)
			if step.delivered {
				held.deliver(t)
			}
			p = r.start(t)
			r.awaitDelivery(t)
			p.AwaitUnacked(t, 0)
		}
		awaitMetric(t, p, deduplicatedMetric, 20)
		r.insert(t, 7)
		awaitMetric(t, p, "events_total", 7)
		if events, commits := metric(t, p, "events_total"), metric(t, p, commitsMetric); events != 7 || commits < 1 {
			t.Errorf("%v events in %v commits, want 7 events: neither receipts nor skipped events count", events, commits)
		}
		r.requireExactlyOnce(t, p)
	})
}

// shortenFailureDetection lets PostgreSQL release the slot of a frozen relay soon.
func (r *rig) shortenFailureDetection(t *testing.T) {
	t.Helper()
	r.db.Exec(t, `ALTER DATABASE `+r.db.Name+` SET wal_sender_timeout = '3s'`)
}

func TestKillsAndTakeoversUnderLoad(t *testing.T) {
	inBothModes(t, func(t *testing.T, mode string) {
		r := newRig(t, setup{mode: mode})
		r.shortenFailureDetection(t)
		p := r.start(t)
		stopWriting := r.write(t)
		for range 3 {
			r.awaitFlow(t)
			p.Kill(t)
			p = r.start(t)
		}

		// The former leader wakes with a commit on its way.
		commit := r.hold(kmsg.EndTxn, 0).await(t)
		p.Send(t, syscall.SIGSTOP)
		successor := r.start(t)
		r.awaitFlow(t)
		commit.deliver(t)
		mark := p.Mark()
		p.Send(t, syscall.SIGCONT)
		r.awaitFlow(t)

		successor.Kill(t)
		p.Await(t, mark, acquiredMessage)
		r.awaitFlow(t)
		stopWriting()
		r.requireExactlyOnce(t, p)
	})
}

func TestLateInitProducerIdOfFormerLeaderCostsOnlyReconnect(t *testing.T) {
	t.Parallel()
	r := newRig(t, setup{})
	r.start(t).Stop(t)
	trap := r.hold(kmsg.InitProducerID, 0)
	former := r.launch(t)
	late := trap.await(t)
	former.Kill(t)

	p := r.start(t)
	r.insert(t, 10)
	awaitMetric(t, p, commitsMetric, 1)
	commit := r.hold(kmsg.EndTxn, 0)
	r.insert(t, 10)
	held := commit.await(t)
	late.deliver(t)
	held.resume(t)
	awaitMetric(t, p, fencedMetric, 1)
	awaitMetric(t, p, abortsMetric, 1)
	awaitLog(t, p, "give each deployment its own id")
	r.requireExactlyOnce(t, p)
}

// A relay that repeated the first EndTxn would keep its epoch, and the delayed request would then
// commit a part of a later transaction (KAFKA-17754).
func TestDelayedEndTxnTearsNoLaterTransaction(t *testing.T) {
	t.Parallel()
	r := newRig(t, setup{})
	p := r.start(t)
	commit := r.hold(kmsg.EndTxn, 0)
	r.insert(t, 10)
	delayed := commit.await(t)
	delayed.disconnect()
	awaitMetric(t, p, commitsMetric, 1)
	r.awaitDelivery(t)
	delivered := r.committed(t)

	midway := r.hold(kmsg.Produce, 0)
	r.insert(t, 200)
	midway.await(t).deliver(t)
	delayed.deliver(t)
	p.Kill(t)

	replay := r.hold(kmsg.Produce, 0)
	p = r.start(t)
	held := replay.await(t)
	must(t, r.judge(t, delivered).ExactlyOnce()) // nothing of the 200 is visible
	held.resume(t)
	r.requireExactlyOnce(t, p)
}

func TestFrozenBeyondTransactionTimeout(t *testing.T) {
	t.Parallel()
	r := newRig(t, setup{})
	p := r.start(t, "-transaction.timeout.ms=3000")
	commit := r.hold(kmsg.EndTxn, 0)
	r.insert(t, 50)
	held := commit.await(t)
	p.Send(t, syscall.SIGSTOP)
	must(t, r.consumer.ReadAll(wait.Context(t, waitTimeout))) // waits until the broker aborts
	if records, _ := r.consumer.Count(); records != 0 {
		t.Fatalf("%d records of the aborted transaction are visible", records)
	}
	held.resume(t)
	p.Send(t, syscall.SIGCONT)
	awaitMetric(t, p, abortsMetric, 1)
	if fenced := metric(t, p, fencedMetric); fenced != 0 {
		t.Errorf("the timeout was counted as %v fencings", fenced)
	}
	r.requireExactlyOnce(t, p)
}

func TestHugeTransactionSurvivesKills(t *testing.T) {
	t.Parallel()
	const rows, memoryLimit = 60_000, 64 << 20
	r := newRig(t, setup{})
	r.program = proctest.Build(t, procs.RelayPackage) // the race detector multiplies the memory
	p := r.start(t)
	commit := r.hold(kmsg.EndTxn, 0)
	must(t, load.Backlog(wait.Context(t, waitTimeout), load.BacklogConfig{DSN: r.db.DSN, Rows: rows, RowsPerTxn: rows, AggregateTypes: []string{r.name}}))
	for round := range 3 {
		held := commit.await(t)
		p.Kill(t)
		if round != 1 {
			held.deliver(t)
		}
		if round < 2 {
			commit = r.hold(kmsg.EndTxn, 0)
		}
		p = r.start(t)
	}
	r.awaitDelivery(t)
	awaitMetric(t, p, deduplicatedMetric, 1000)
	peak, err := p.PeakRSS()
	must(t, err)
	if peak > memoryLimit {
		t.Errorf("the relay used %d MiB", peak>>20)
	}
	r.requireExactlyOnce(t, p)
}

func TestModeSwitchesWithKills(t *testing.T) {
	t.Parallel()
	r := newRig(t, setup{mode: polling})
	p := r.start(t)
	stopWriting := r.write(t)
	for _, mode := range []string{replication, polling, replication} {
		for _, awaitSwitch := range []bool{false, true} {
			held := r.hold(kmsg.EndTxn, 0).await(t)
			p.Kill(t)
			held.deliver(t)
			p = r.start(t, "-mode", mode)
			if awaitSwitch {
				r.awaitMode(t, mode)
			}
		}
	}
	r.awaitFlow(t)
	stopWriting()
	r.requireExactlyOnce(t, p)
}

func (r *rig) awaitMode(t *testing.T, mode string) {
	t.Helper()
	conn := r.db.Connect(t)
	wait.Until(t, waitTimeout, "mode "+mode, func(ctx context.Context) error {
		var recorded string
		if err := conn.QueryRow(ctx, `SELECT mode FROM outbox_relay WHERE name = $1`, r.name).Scan(&recorded); err != nil || recorded == mode {
			return err
		}
		return fmt.Errorf("it is %s", recorded)
	})
}

// Each broker fails once, so the coordinator and the leader of the receipts are among them.
func TestEachOfThreeBrokersFails(t *testing.T) {
	t.Parallel()
	cluster := kafkatest.New(t, kafkaserver.Config{Brokers: 3, HeapMB: 256, Settings: map[string]string{
		"default.replication.factor":    "3",
		"min.insync.replicas":           "2",
		"transaction.state.log.min.isr": "2",
		"broker.session.timeout.ms":     "3000",
		"broker.heartbeat.interval.ms":  "500",
	}})
	r := newRig(t, setup{cluster: cluster})
	p := r.start(t, "-request.timeout.ms=2000")
	stopWriting := r.write(t)
	r.awaitFlow(t)
	for frozen := range 2 {
		must(t, cluster.Pause(frozen))
		r.awaitCommits(t, p)
		must(t, cluster.Resume(frozen))
		r.awaitFullReplication(t)
	}
	must(t, cluster.Kill(2))
	r.awaitCommits(t, p)
	stopWriting()
	r.insert(t, 1)
	r.awaitDelivery(t)
	// A slow coordinator can commit after the request has timed out. The consumer then has every event, but a relay
	// that is stopped before its next session cannot know that, and rightly exits with 4.
	r.db.AwaitConfirmed(t, r.name, p.Done())
	p.Stop(t)
	must(t, r.judge(t, r.committed(t)).ExactlyOnce())
}

// awaitCommits waits for more commits than can have been in flight.
func (r *rig) awaitCommits(t *testing.T, p *proctest.Relay) {
	t.Helper()
	awaitMetric(t, p, commitsMetric, metric(t, p, commitsMetric)+5)
}

func (r *rig) awaitFullReplication(t *testing.T) {
	t.Helper()
	client := kafkatest.NewClient(t, r.cluster)
	wait.Until(t, waitTimeout, "all replicas are in sync", func(ctx context.Context) error {
		meta, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, client)
		if err != nil {
			return err
		}
		for _, topic := range meta.Topics {
			for _, partition := range topic.Partitions {
				if len(partition.ISR) < len(r.cluster.Addrs()) {
					return fmt.Errorf("partition %d of %s has the replicas %v", partition.Partition, *topic.Topic, partition.ISR)
				}
			}
		}
		return nil
	})
}
