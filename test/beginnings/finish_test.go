package beginnings_test

import (
	"slices"

	"github.com/outbox-relay/outbox-relay/test/beginnings"
	"github.com/outbox-relay/outbox-relay/test/harness/judge"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// finish waits until the relays have nothing left to send, and judges what Kafka has. If a program has asked, it then
// requires that the answer is needed only once.
func (r *round) finish() {
	r.note("all steps are done")
	r.application.trickles = false
	r.await("a relay has completed its start", r.hasStarted)
	consumer := r.kafka.consume()
	r.deliverAndJudge(consumer)

	if r.t.Failed() || r.operator.questions == 0 {
		return
	}
	r.note("restarting without snapshot.mode")
	r.operator.withdrawAnswers()
	r.stopRelays()
	r.deliverAndJudge(consumer)
}

// deliverAndJudge writes a last event to each table. It has a key of its own, so that it cannot hide a key that ends on an
// old event. Once the relays have confirmed it, they have also completed any replay.
func (r *round) deliverAndJudge(consumer *judge.Consumer) {
	arrived := func() bool { return len(r.ledger.missing(consumer.Records())) == 0 }
	for {
		written, incidents := r.writeLastEvents(), r.incidents()
		r.await("the relays have confirmed the last events", func() bool { return r.database.confirmed(written) })
		complete := r.allow(*waitTimeout, arrived)
		r.interruptions.cancelPending()
		r.attend()
		if !complete || (r.incidents() == incidents && r.database.confirmed(written)) {
			break
		}
	}
	if err := consumer.ReadAll(wait.Context(r.t, *waitTimeout)); err != nil {
		r.t.Fatal(err)
	}
	r.supervise()
	if slices.ContainsFunc(r.programs.relays, func(p *program) bool { return p.withheld }) { // it went on after -setup
		r.ledger.noteWithheld()
	}
	if r.programs.pruner != nil {
		for _, table := range r.database.tables {
			r.ledger.notePruned(table, query[[]string](r.database, `SELECT array(SELECT id::text FROM `+outbox(table)+`)`))
		}
	}
	for _, violation := range r.ledger.judge(consumer.Records(), r.plan.ExactlyOnce) {
		r.t.Error(violation)
	}
}

// incidents counts what can make the relays send events again.
func (r *round) incidents() int { return r.interruptions.happened + len(r.programs.all) }

// writeLastEvents returns the end of the WAL after those events.
func (r *round) writeLastEvents() (lsn string) {
	for _, table := range r.database.tables {
		r.commit(table, []transaction{{key: lastKey}})
	}
	return query[string](r.database, `SELECT pg_current_wal_lsn()::text`)
}

// confirmed reports whether the relays read in their configured mode, and have recorded all events up to an LSN as delivered.
func (d *database) confirmed(lsn string) bool {
	if d.plan.Source != beginnings.Polling {
		return query[bool](d, `SELECT NOT EXISTS (SELECT FROM outbox_relay WHERE mode = 'polling')
			AND EXISTS (SELECT FROM pg_replication_slots WHERE slot_name = 'outbox_relay' AND active AND confirmed_flush_lsn >= $1::text::pg_lsn)
			AND NOT EXISTS (SELECT FROM pg_replication_slots WHERE slot_name = 'outbox_relay_snapshot')`, lsn)
	}
	for _, table := range d.tables {
		if !query[bool](d, `SELECT EXISTS (SELECT FROM outbox_relay WHERE outbox = $1::text::regclass AND cardinality(gap_lo) = 0
			AND done >= (SELECT coalesce(max(position), 0) FROM `+outbox(table)+`))`, outbox(table)) {
			return false
		}
	}
	return true
}
