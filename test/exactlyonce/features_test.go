package exactlyonce_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sr/srfake"

	"github.com/outbox-relay/outbox-relay/test/harness/faultproxy"
	"github.com/outbox-relay/outbox-relay/test/harness/judge"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
	"github.com/outbox-relay/outbox-relay/test/harness/load"
	"github.com/outbox-relay/outbox-relay/test/harness/printed"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// badKey marks the events that cannot be delivered.
const badKey = "bad"

// badEventSQL inserts an event with the given SQL expressions as its aggregate type and padding.
func (r *rig) badEventSQL(aggregateType, padding string) string {
	r.version++
	return fmt.Sprintf(`INSERT INTO outbox (id, aggregatetype, aggregateid, type, payload)
		VALUES (gen_random_uuid(), %s, '%s', 'Changed', jsonb_build_object('version', %d, 'padding', %s))`, aggregateType, badKey, r.version, padding)
}

// oversizedSQL inserts an event that only the broker rejects, after limitRecordSize.
func (r *rig) oversizedSQL() string { return r.badEventSQL("'"+r.name+"'", "repeat('x', 50000)") }

func (r *rig) limitRecordSize(t *testing.T) {
	t.Helper()
	must(t, r.cluster.SetTopicConfig(wait.Context(t, waitTimeout), r.topic(), "max.message.bytes", "20000"))
}

// goodAndBad separates the committed events.
func (r *rig) goodAndBad(t *testing.T) (good, bad []judge.Committed) {
	t.Helper()
	for _, row := range r.committed(t) {
		if row.Key == badKey {
			bad = append(bad, row)
		} else {
			good = append(good, row)
		}
	}
	return good, bad
}

func TestDeadLettersAreWrittenOnce(t *testing.T) {
	inBothModes(t, func(t *testing.T, mode string) {
		r := newRig(t, setup{mode: mode})
		r.limitRecordSize(t)
		deadTopic := "dead." + r.name
		r.args = append(r.args, "-errors.tolerance=all", "-errors.deadletterqueue.topic.name", deadTopic)
		p := r.start(t)
		for _, committed := range []bool{true, false} {
			commit := r.hold(kmsg.EndTxn, 0)
			r.db.Exec(t, strings.Join([]string{r.insertSQL(10), r.oversizedSQL(), r.insertSQL(10), r.badEventSQL("repeat('t', 250)", "''"), r.insertSQL(10)}, ";"))
			held := commit.await(t)
			p.Kill(t)
			if committed {
				held.deliver(t)
			}
			p = r.start(t)
			r.insert(t, 1)
			good, _ := r.goodAndBad(t)
			must(t, r.consumer.WaitFor(wait.Context(t, waitTimeout), good))
			p.AwaitUnacked(t, 0)
		}
		p.Stop(t)
		good, bad := r.goodAndBad(t)
		must(t, r.judge(t, good).ExactlyOnce())
		dead := r.consume(t, deadTopic)
		must(t, dead.ReadAll(wait.Context(t, waitTimeout)))
		if records, ids := dead.Count(); records != len(bad) || ids != len(bad) {
			t.Errorf("%d dead letters with %d ids, want %d", records, ids, len(bad))
		}
	})
}

func TestRejectedRecordStopsRelayWithoutDuplicates(t *testing.T) {
	inBothModes(t, func(t *testing.T, mode string) {
		r := newRig(t, setup{mode: mode})
		r.limitRecordSize(t)
		r.start(t).Stop(t)
		r.db.Exec(t, strings.Join([]string{r.insertSQL(10), r.oversizedSQL(), r.insertSQL(10)}, ";"))
		good, _ := r.goodAndBad(t)
		earlier := slices.DeleteFunc(slices.Clone(good), func(row judge.Committed) bool { return row.Seq > 10 })

		var advice []string
		for range 2 {
			p := r.launch(t)
			p.MustEnd(t, exitIntervention, "MESSAGE_TOO_LARGE")
			must(t, r.judge(t, earlier).ExactlyOnce())
			advice = printed.Words(t, printed.Choice(t, p.LastError(t), "To skip this event"))
		}
		p := r.start(t, advice[:2]...) // only -skip.lsn
		must(t, r.consumer.WaitFor(wait.Context(t, waitTimeout), good))
		p.Stop(t)
		must(t, r.judge(t, good).ExactlyOnce())
	})
}

func TestMissingTopicPausesAllTopicsWithoutOpenTransaction(t *testing.T) {
	t.Parallel()
	r := newRig(t, setup{})
	lateType := r.name + "late"
	p := r.start(t, "-retry.backoff.max.ms=100", "-connections.max.idle.ms=1") // every request reconnects
	r.db.Exec(t, r.insertSQL(5)+";"+r.badEventSQL("'"+lateType+"'", "''"))
	awaitLog(t, p, "--create --topic "+load.Topic(lateType))
	must(t, r.judge(t, nil).ExactlyOnce()) // would wait for an open transaction

	r.createTopic(t, load.Topic(lateType))
	good, late := r.goodAndBad(t)
	must(t, r.consume(t, load.Topic(lateType)).WaitFor(wait.Context(t, waitTimeout), late))
	if aborts := metric(t, p, abortsMetric); aborts != 0 {
		t.Errorf("%v transactions were aborted", aborts)
	}
	p.Stop(t)
	must(t, r.judge(t, good).ExactlyOnce())
}

func TestEventsCannotBeRoutedToReceipts(t *testing.T) {
	t.Parallel()
	r := newRig(t, setup{})
	p := r.start(t, "-route.topic.replacement", "${routedByValue}")
	r.db.Exec(t, r.badEventSQL("'"+r.receipts()+"'", "''"))
	p.MustEnd(t, exitIntervention, "reserved for the receipts")
}

// The transactions span several flushes of the queue, and the backlog spans several queues.
func TestDatabaseTransactionsCommitWhole(t *testing.T) {
	t.Parallel()
	const rowsPerTransaction, transactions = 700, 6
	r := newRig(t, setup{})
	r.start(t).Stop(t)
	must(t, load.Backlog(wait.Context(t, waitTimeout), load.BacklogConfig{
		DSN: r.db.DSN, Rows: rowsPerTransaction * transactions, RowsPerTxn: rowsPerTransaction, AggregateTypes: []string{r.name},
	}))
	next := r.hold(kmsg.EndTxn, 0)
	p := r.start(t, "-max.queue.size=1000")
	for visible := 0; visible < rowsPerTransaction*transactions; {
		commit := next.await(t)
		following := r.hold(kmsg.AddPartitionsToTxn, 0)
		commit.resume(t)
		must(t, r.consumer.WaitIDs(wait.Context(t, waitTimeout), visible+1))
		must(t, r.consumer.ReadAll(wait.Context(t, waitTimeout)))
		if visible, _ = r.consumer.Count(); visible%rowsPerTransaction != 0 {
			t.Fatalf("%d events are visible, which splits a transaction of %d", visible, rowsPerTransaction)
		}
		if visible < rowsPerTransaction*transactions {
			next = r.hold(kmsg.EndTxn, 0)
			following.await(t).resume(t)
		}
	}
	p.Stop(t)
	must(t, r.judge(t, r.committed(t)).ExactlyOnce())
}

func TestAvro(t *testing.T) {
	inBothModes(t, func(t *testing.T, mode string) {
		registry := srfake.New()
		t.Cleanup(registry.Close)
		link, url := faultproxy.Before(t, registry.URL())
		r := newRig(t, setup{mode: mode})
		r.args = append(r.args, "-value.converter=avro", "-value.converter.schema.registry.url", url)
		r.crashAfterCommit(t, r.start(t), 30)

		// The replayed events wait for their schema id, and more events queue up behind them.
		r.insert(t, 10)
		link.Refuse(true)
		p := r.start(t)
		p.AwaitUnacked(t, 40)
		link.Refuse(false)
		awaitMetric(t, p, deduplicatedMetric, 30)
		r.awaitDelivery(t)
		p.Stop(t)

		rows := r.committed(t)
		for i := range rows {
			rows[i].Hash = 0 // of the JSON payload
		}
		must(t, r.judge(t, rows).ExactlyOnce())
		for _, record := range kafkatest.Read(t, r.cluster.Addrs(), kafkatest.Count(len(rows)), r.topic()) {
			if !strings.HasPrefix(string(record.Value), "\x00\x00\x00\x00\x01") {
				t.Fatalf("the value %q lacks schema id 1", record.Value)
			}
		}
	})
}

func TestSnapshotHeartbeatsResendAndCheckDoNotFence(t *testing.T) {
	t.Parallel()
	for _, mode := range []string{replication, polling} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			r := newRig(t, setup{manual: true})
			r.insert(t, 30)
			if mode == polling {
				r.applyDDL(t)
			}
			r.args = append(r.args, "-mode", mode, "-topic.prefix", r.name, "-topic.creation.enable")
			p := r.start(t, "-snapshot.mode=initial", "-heartbeat.interval.ms=100")
			r.insert(t, 5)
			r.awaitDelivery(t)
			awaitMetric(t, p, "heartbeats_total", 2)

			r.launch(t, "-resend", "aggregateid = 'key0'", "-resend.confirm", "-resend.topic.prefix", "resent.").MustEnd(t, 0)
			r.launch(t, "-check").MustEnd(t, 0, "may use transactional id", r.receipts())
			standby := r.launch(t).Listening(t)
			standby.AwaitRed(t, waitTimeout)
			standby.Stop(t)

			r.insert(t, 5)
			r.awaitDelivery(t)
			if fenced := metric(t, p, fencedMetric); fenced != 0 {
				t.Errorf("the leader was fenced %v times", fenced)
			}
			p.Stop(t)
			report := r.judge(t, r.committed(t))
			report.Inversions = nil // a snapshot has no order
			must(t, report.ExactlyOnce())
		})
	}
}
