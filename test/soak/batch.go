package main

import "context"

// batchRows is the size of a backfill. Each of its rows is a separate range of positions in the checkpoint.
const batchRows = 55_000

// runBatchJob writes one large transaction that leaves every other position unused, as INSERT ... ON CONFLICT DO NOTHING can.
// Its keys contain the transaction id, so it can be retried after a lost connection.
func runBatchJob(ctx context.Context, r *round, _ fault) error {
	return r.exec(ctx, `INSERT INTO outbox (aggregatetype, aggregateid, type, payload)
		SELECT $1, concat_ws(' ', 'batch', pg_current_xact_id(), n % 100), 'Changed', jsonb_build_object('version', n)
		FROM generate_series(1, $2::int) n WHERE nextval('`+sequence+`') > 0`, r.types[0], batchRows)
}

// mustRecordBatch demands that the progress row covers the batch, and without a slot recovery unless something broke.
func (r *round) mustRecordBatch(ctx context.Context) {
	if err := r.awaitRecorded(ctx, "outbox"); err != nil {
		r.fail("%v", err)
	}
	if r.plan.gentle() && r.logged("slot recovery started") > 0 {
		r.fail("a batch job started a slot recovery though nothing broke")
	}
}
