package pgsession

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

// chunk is a run of discarded rows, with the batch that is reserved for them.
type chunk struct {
	rows      []excessRow
	oversized bool // it is one row above batchLimit
	batch     *rowBatch
}

// cutChunk returns the leading rows that fit into a batch, and the others.
func cutChunk(excess []excessRow, batch *rowBatch) (chunk, []excessRow) {
	count := 1
	for bytes := excess[0].size; count < len(excess) && bytes+excess[count].size <= batchTarget; count++ {
		bytes += excess[count].size
	}
	return chunk{rows: excess[:count], oversized: excess[0].size > batchLimit, batch: batch}, excess[count:]
}

// refetch passes on as many of the excess rows as fit into the free batches, in one round trip. It returns the others.
func (r *cursorReader) refetch(ctx context.Context, excess []excessRow) ([]excessRow, error) {
	batch, err := r.take(ctx)
	if err != nil {
		return nil, err
	}
	var chunks []chunk
	var last chunk
	for ; batch != nil; batch = r.tryTake() {
		last, excess = cutChunk(excess, batch)
		chunks = append(chunks, last)
		if last.oversized || len(excess) == 0 || len(chunks) == r.depth() {
			break
		}
	}
	if err = r.readChunks(ctx, chunks); err == nil && last.oversized {
		err = r.releaseBatches(ctx)
	}
	return excess, err
}

// readChunks has no deadline, because the first FETCH from a cursor may sort a whole table.
func (r *cursorReader) readChunks(ctx context.Context, chunks []chunk) (err error) {
	if skipped := r.passed - r.trailing; skipped > 0 {
		if err := r.conn.Exec(ctx, fmt.Sprintf("MOVE FORWARD %d IN %s", skipped, trailingCursor)).Close(); err != nil {
			return err
		}
	}
	var requests pgconn.Batch
	for _, c := range chunks {
		requests.ExecParams(fetchSQL(trailingCursor, len(c.rows)), nil, nil, nil, nil)
	}
	results := r.conn.ExecBatch(ctx, &requests)
	heartbeat := startResponseHeartbeat(r.conn)
	for ; err == nil && len(chunks) > 0 && results.NextResult(); chunks = chunks[1:] {
		err = r.readChunk(results.ResultReader(), chunks[0])
	}
	err = heartbeat.finish(ctx, cmp.Or(results.Close(), err))
	r.trailing, r.sentAt = r.passed, time.Now()
	if err == nil && len(chunks) > 0 {
		return ErrUnstableRows
	}
	return err
}

func (r *cursorReader) readChunk(result *pgconn.ResultReader, c chunk) error {
	for result.NextRow() {
		if values := result.Values(); r.hash(values) == c.rows[c.batch.rows].hash {
			c.batch.add(values)
		}
	}
	if _, err := result.Close(); err != nil {
		return err
	}
	if c.batch.rows != len(c.rows) {
		return ErrUnstableRows
	}
	r.pass(c.batch)
	return nil
}
