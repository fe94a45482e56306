package main

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"
)

const (
	bulkRows  = 1_000_000
	bulkBatch = 10_000 // rows per transaction of the job that commits in batches
)

// measureBulkJob measures how long a large transaction on another table delays events.
func measureBulkJob(ctx context.Context, l *lab, reps repetitions) (*board, error) {
	if err := l.warmUpLive(ctx); err != nil {
		return nil, err
	}
	batched := l.streaming()
	batched.name += ", batches"
	plan := trial{
		contenders:  append([]contender{l.streaming(), batched, l.polling()}, tunedOnly(l.debeziums(latencyConnector, latencyWorker))...),
		rows:        l.scaled(shape{rows: bulkRows}).rows,
		repetitions: singleRound, // the differences are large, and a round takes minutes
		timeout:     longRunTimeout,
	}
	if l.full {
		plan.repetitions = reps
	}
	return l.compare(ctx, plan, func(ctx context.Context, c contender) (result, error) {
		return l.withTraffic(ctx, c, sparseRate, func(live *liveRun) (result, error) {
			r := &bulkRun{liveRun: live, jobRows: plan.rows, perTxn: plan.rows}
			if c.name == batched.name {
				r.perTxn = bulkBatch
			}
			return r.measure(ctx, r.prepare, r.begin, r.warmUp, r.observe, r.readSpill)
		})
	})
}

// bulkRun is one run beside a bulk job.
type bulkRun struct {
	*liveRun
	jobRows int
	perTxn  int
}

func (r *bulkRun) prepare(ctx context.Context, _ result) error {
	return r.job.db.exec(ctx, "CREATE TABLE other (id int PRIMARY KEY, data text)")
}

// observe writes events until one from after the job has arrived, because PostgreSQL replays a transaction only after its commit.
func (r *bulkRun) observe(ctx context.Context, found result) error {
	from := r.written
	err := r.whileWriting(ctx, func() error {
		if err := r.runJob(ctx); err != nil {
			return err
		}
		committed := r.now()
		return r.await(ctx, func() bool { return r.firstSentAfter(committed) > 0 })
	})
	found[highestLatency] = r.highestLatency(from).Seconds()
	return err
}

// runJob inserts rows of 100 bytes, and updates each in the same transaction.
func (r *bulkRun) runJob(ctx context.Context) error {
	for from := 1; from <= r.jobRows; from += r.perTxn {
		to := min(from+r.perTxn-1, r.jobRows)
		err := pgx.BeginFunc(ctx, r.job.db.conn, func(tx pgx.Tx) error {
			_, err := tx.Exec(ctx, "INSERT INTO other SELECT n, repeat('x', 100) FROM generate_series($1::int, $2::int) n", from, to)
			if err == nil {
				_, err = tx.Exec(ctx, "UPDATE other SET data = repeat('y', 100) WHERE id BETWEEN $1 AND $2", from, to)
			}
			return err
		})
		if err != nil {
			return fmt.Errorf("run the bulk job: %w", err)
		}
	}
	return nil
}

// readSpill reads what the walsender has written to disk. A polling relay has no slot, so the sum is zero.
func (r *bulkRun) readSpill(ctx context.Context, found result) error {
	const sql = "SELECT coalesce(sum(spill_bytes), 0)::int8 FROM pg_stat_replication_slots WHERE slot_name = $1"
	var bytes int64
	if err := r.job.db.conn.QueryRow(ctx, sql, r.job.slot).Scan(&bytes); err != nil {
		return fmt.Errorf("read the slot's statistics: %w", err)
	}
	found[spilled] = megabytes(bytes)
	return nil
}
