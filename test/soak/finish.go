package main

import (
	"context"
	"fmt"
	"net/http"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/test/harness/judge"
	"github.com/outbox-relay/outbox-relay/test/harness/load"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

const (
	arriveTimeout  = 90 * time.Second // for all rows, once nothing is in their way
	confirmTimeout = 20 * time.Second // for the slot's position, and for readiness, after that
	redWithin      = 10 * time.Second // issue 5, item 9
)

// finish demands that all is well once the faults are over, and judges the records.
func (r *round) finish(ctx context.Context) {
	if r.plan.redrives() {
		if err := r.lastRedrive(ctx); err != nil {
			r.fail("%v", err)
			r.report = judge.Judge(r.committed(ctx), r.consumer.Records())
			r.outputs[0].allowForRedrives(&r.report, r.committed(ctx))
			r.describeMissing(ctx)
			return
		}
	}
	rows := r.committed(ctx)
	r.note("faults are over, %d rows are committed", len(rows))
	if r.plan.deployment != nil {
		err := r.settle(ctx, rows)
		r.stopPruner()
		if err != nil {
			r.fail("%v", err)
			r.judge(ctx)
			r.describeMissing(ctx)
			return
		}
	}
	r.mustArrive(ctx, rows)
	if r.plan.draws(batchJob) {
		r.mustRecordBatch(ctx)
	}
	r.mustConfirm(ctx)
	if r.plan.dropsGuestLast() {
		if err := r.dropGuest(ctx); err != nil {
			r.fail("drop %s: %v", guestTable, err)
		}
		r.mustConfirm(ctx)
	}
	r.mustBeReady(ctx)
	r.mustStop(ctx)
	r.mustNotRepeat(ctx)
	r.judge(ctx)
	if r.plan.redrives() {
		r.mustPruneRedriven(ctx)
	}
	if n := r.report.Repeats(); n > 0 && r.plan.gentle() && !r.unconfirmed.Load() && r.recoveries == 0 {
		r.fail("%d records were sent again though nothing broke", n)
	}
	if r.report.Repeats() > r.repairs && r.exactlyOnce() {
		r.fail("duplicates despite transactions, of which %d restore the order: %v", r.repairs, r.report)
	}
	if peak := r.peakMemory(); peak > memoryLimit && !r.ignoreMemory {
		r.fail("a relay used %.1f MB, want at most %.0f", float64(peak)/(1<<20), float64(memoryLimit)/(1<<20))
	}
}

// exactlyOnce reports whether duplicates are forbidden. Three of the documented exceptions occur here:
// snapshots, a replaced table whose progress row the operator had to set up, and a new header after a crash.
func (r *round) exactlyOnce() bool {
	replaced := r.interventions > 0 && r.plan.has(func(k *kind) bool { return k.replaces })
	snapshot := r.plan.before > 0 || r.tookSnapshot
	return r.plan.transactional && !snapshot && !replaced && !r.replaysWithAddedHeader()
}

func (r *round) peakMemory() int64 { return max(r.relay.peak, r.standby.peak) }

// logged counts the lines of all relays that contain a text.
func (r *round) logged(text string) (n int) {
	for _, proc := range slices.Concat(r.relay.all(), r.standby.all()) {
		n += strings.Count(proc.Stdout()+proc.Stderr(), text)
	}
	return n
}

// describeMissing adds the progress, and the positions of the missing events, to the round's log.
func (r *round) describeMissing(ctx context.Context) {
	var ids []string
	for _, row := range r.report.Missing[:min(len(r.report.Missing), 20)] {
		ids = append(ids, path.Base(row.ID))
	}
	out, err := r.execute(ctx, `SELECT id, position, xmin FROM outbox WHERE id::text = ANY ('{`+strings.Join(ids, ",")+`}') ORDER BY 2; `+
		`SELECT min(position), max(position), count(*) FROM outbox; SELECT * FROM pg_replication_slots; SELECT to_jsonb(p) FROM outbox_relay p`)
	r.note("missing rows that are still in the table, and the progress (%v):\n%s", err, out)
}

// committed is what the table or its ledger holds: the rows that must arrive, whatever the writers know.
func (r *round) committed(ctx context.Context) (rows []judge.Committed) {
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	err := wait.Poll(ctx, 50*time.Millisecond, func(ctx context.Context) (err error) {
		if r.plan.deployment != nil {
			rows, err = r.readLedger(ctx)
		} else {
			rows, err = load.ReadTable(ctx, r.stand.postgres.DSN(r.name))
		}
		return err
	})
	if err != nil {
		r.fail("%v", err)
	}
	return rows
}

func (r *round) mustArrive(ctx context.Context, rows []judge.Committed) {
	ctx, cancel := context.WithTimeout(ctx, arriveTimeout)
	defer cancel()
	if err := r.consumer.WaitFor(ctx, rows); err != nil {
		r.fail("%v", err)
	}
}

// mustConfirm waits until the slot has reached the WAL's end as it is now.
func (r *round) mustConfirm(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, confirmTimeout)
	defer cancel()
	if r.polls.Load() {
		// A relay stores the many unused positions of a batch job as gaps for minutes, to bound its WAL. See mustRecordBatch.
		if !r.plan.draws(batchJob) {
			r.mustNote(ctx)
		}
		return
	}
	err := r.withConn(ctx, func(conn *pgx.Conn) error {
		var end string
		if err := conn.QueryRow(ctx, `SELECT pg_current_wal_lsn()::text`).Scan(&end); err != nil {
			return err
		}
		return wait.Poll(ctx, 20*time.Millisecond, func(ctx context.Context) error {
			var missing int64
			err := conn.QueryRow(ctx, `SELECT pg_wal_lsn_diff($1::text::pg_lsn, confirmed_flush_lsn)::int8 FROM pg_replication_slots WHERE slot_name = $2`, end, r.name).Scan(&missing)
			if err == nil && missing > 0 {
				err = fmt.Errorf("%d bytes before the WAL's end are not confirmed", missing)
			}
			return err
		})
	})
	if err != nil {
		r.fail("the slot did not reach the end: %v", err)
	}
}

// mustNote waits until the progress table says that everything is relayed.
func (r *round) mustNote(ctx context.Context) {
	err := r.withConn(ctx, func(conn *pgx.Conn) error {
		var left int
		err := conn.QueryRow(ctx, `SELECT count(*) FROM outbox o, outbox_relay r WHERE r.outbox = 'outbox'::regclass AND o.position > least(r.done, r.gap_lo[1] - 1)`).Scan(&left)
		if err == nil && left > 0 {
			err = fmt.Errorf("%d events count as not relayed", left)
		}
		return err
	})
	if err != nil {
		r.fail("the progress table did not reach the end: %v", err)
	}
}

func (r *round) mustBeReady(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, confirmTimeout)
	defer cancel()
	addr, err := r.relay.current().WaitAddr(ctx)
	if err == nil {
		_, err = procs.WaitStatus(ctx, addr, "/readyz", http.StatusOK)
	}
	if err != nil {
		r.fail("not ready though all is well: %v", err)
	}
}

// mustTurnRed demands that a relay shows that nothing flows, and that nobody is told to restart it.
func (r *round) mustTurnRed(ctx context.Context, f fault) {
	began := time.Now()
	start, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	addr, err := r.relay.current().WaitAddr(start)
	if err != nil {
		r.fail("%v", err)
		return
	}
	red, cancel := context.WithTimeout(ctx, redWithin)
	defer cancel()
	body, err := procs.WaitStatus(red, addr, "/readyz", http.StatusServiceUnavailable)
	if err != nil {
		r.fail("/readyz was not red within %v of %s: %v", redWithin, f.kind.name, err)
		return
	}
	r.note("red after %v: %s", since(began), body)
	if code, body, err := procs.Get(ctx, addr, "/livez"); err != nil || code != http.StatusOK {
		r.fail("/livez during %s: status %d, %v: %s", f.kind.name, code, err, body)
	}
}

func (r *round) mustStop(ctx context.Context) {
	began := time.Now()
	code, err := r.relay.stop(ctx)
	if err != nil || code != 0 {
		r.fail("SIGTERM: exit code %d, %v; last lines:\n%s", code, err, r.relay.current().Tail(10))
	}
	r.note("stopped in %v", since(began))
}

// mustNotRepeat starts the relay again after a clean stop and lets it relay a few rows: nothing else may be sent.
func (r *round) mustNotRepeat(ctx context.Context) {
	if len(r.problems) > 0 {
		return // the stop was not clean, or nothing works anyway
	}
	before := r.written(ctx)
	if err := r.relay.start(); err != nil {
		r.fail("%v", err)
		return
	}
	const rows = 3
	err := r.exec(ctx, `INSERT INTO outbox (aggregatetype, aggregateid, type, payload)
			SELECT $1, 'after the stop', 'Changed', ('{"version": ' || n || '}')::jsonb FROM generate_series(1, $2::int) n`, r.types[0], rows)
	if err != nil {
		r.fail("write rows after the stop: %v", err)
	}
	r.mustArrive(ctx, r.committed(ctx))
	r.mustStop(ctx)
	if after := r.written(ctx); after != before+rows {
		r.fail("%d records were sent after a clean stop, want %d", after-before, rows)
	}
}

// written counts the records that the round has put into the topics.
func (r *round) written(ctx context.Context) int {
	ctx, cancel := context.WithTimeout(ctx, arriveTimeout)
	defer cancel()
	n, err := r.consumer.Written(ctx)
	if err != nil {
		r.fail("%v", err)
	}
	return n
}

// judge compares what the topics hold with what the table holds.
func (r *round) judge(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, arriveTimeout)
	defer cancel()
	if err := r.consumer.ReadAll(ctx); err != nil {
		r.fail("read the topics to their end: %v", err)
	}
	rows := r.committed(ctx)
	records := r.withoutPast(rows, r.consumer.Records())
	r.report, r.stale = judge.Judge(rows, records), judge.StaleKeys(rows, records)
	if r.plan.deployment == nil {
		r.mustAgreeWithVerify(ctx, func(judge.Committed) bool { return true })
	}
	if r.plan.before > 0 {
		r.report.Inversions, r.stale = nil, nil // a snapshot's rows come as they are stored, and one that broke off is taken again
	}
	if r.plan.deployment != nil {
		r.judgeDeployment(ctx)
	}
	if r.plan.redrives() {
		r.repairs = r.outputs[0].allowForRedrives(&r.report, rows)
	}
	if r.secondConsumer != nil {
		r.judgeSecondRelay(ctx, rows)
	}
	if r.hiding != nil {
		r.judgeHidden(ctx, rows, records)
	}
	if err := r.report.AtLeastOnce(); err != nil {
		r.fail("%v", err)
	}
	if len(r.stale) > 0 {
		r.fail("%d keys do not end on their newest event, such as %q", len(r.stale), r.stale[0])
	}
}
