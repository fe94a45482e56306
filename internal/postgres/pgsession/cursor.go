package pgsession

import (
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

const (
	// batchTarget is the size at which a FETCH aims, judging by the previous one.
	batchTarget = 512 << 10
	// batchLimit bounds a batch in memory, except that a batch has at least one row.
	batchLimit   = 2 * batchTarget
	maxBatchRows = 10_000
	// batchGrowth limits the rows of a FETCH, relative to the previous one.
	batchGrowth = 8
)

// ErrUnstableRows means that a query returned other rows when it was repeated in the same snapshot.
var ErrUnstableRows = errors.New("the query returned different rows when it was repeated; remove volatile functions from its condition and order")

// ReadRows calls do with each row of a query, as text; a NULL is nil. The values are valid only during the call.
// The connection must be in a transaction, and after an error it must be closed.
//
// do may block for any time. If it stopped reading a result instead, the server could not tell it from a
// client that has vanished. So a goroutine fetches bounded batches from a cursor, and sends heartbeats while do is busy.
func ReadRows(ctx context.Context, conn *pgx.Conn, sql string, do func(values [][]byte) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	r := &cursorReader{conn: conn.PgConn(), seed: maphash.MakeSeed(), full: make(chan *rowBatch, 2), free: make(chan *rowBatch, 2)}
	r.free <- new(rowBatch)
	r.free <- new(rowBatch)
	var readErr, doErr error
	go func() {
		defer close(r.full)
		readErr = r.run(ctx, sql)
	}()
	for batch := range r.full {
		if doErr == nil {
			if doErr = ctx.Err(); doErr == nil {
				doErr = batch.each(do)
			}
			if doErr != nil {
				cancel()
			}
		}
		batch.reset()
		r.free <- batch
	}
	if doErr != nil {
		return doErr
	}
	return readErr
}

// cursorReader reads one query through two cursors. The sizes of rows are unknown until they arrive, so a FETCH
// can exceed batchLimit. The excess rows are discarded, and read again from the second cursor, which trails the first.
// A scrollable cursor would instead make the server write some results to disk, whether or not that ever happens.
type cursorReader struct {
	conn       *pgconn.PgConn
	seed       maphash.Seed
	full, free chan *rowBatch

	passed   int64 // rows that were put into batches
	trailing int64 // the position of the second cursor
	sentAt   time.Time
}

const (
	leadingCursor  = "outbox_relay_rows"
	trailingCursor = "outbox_relay_excess_rows"
)

// excessRow is a row that was discarded.
type excessRow struct {
	size int
	hash uint64
}

func (r *cursorReader) run(ctx context.Context, sql string) error {
	idleLimit, err := r.open(ctx, sql)
	if err != nil {
		return err
	}
	for count := 1; count > 0; {
		if count, err = r.fetch(ctx, count); err != nil {
			return err
		}
	}
	if _, err := r.await(ctx, cap(r.free)); err != nil {
		return err
	}
	return r.exec(ctx, "CLOSE "+leadingCursor+"; CLOSE "+trailingCursor+"; "+extraSQL(Settings{IdleInTransaction: idleLimit}))
}

// open declares both cursors at once, so that they get the same plan. It returns the transaction's own idle limit.
func (r *cursorReader) open(ctx context.Context, sql string) (idleLimit string, _ error) {
	var batch pgconn.Batch
	for _, statement := range []string{
		"SELECT pg_catalog.current_setting('" + IdleInTransaction + "')",
		extraSQL(Settings{IdleInTransaction: Milliseconds(IdleLimit), "cursor_tuple_fraction": "1"}),
		"DECLARE " + leadingCursor + " NO SCROLL CURSOR FOR " + sql,
		"DECLARE " + trailingCursor + " NO SCROLL CURSOR FOR " + sql,
	} {
		// The extended protocol accepts only one statement, whatever a user's condition contains.
		batch.ExecParams(statement, nil, nil, nil, nil)
	}
	r.sentAt = time.Now()
	results, err := r.conn.ExecBatch(ctx, &batch).ReadAll()
	if err != nil {
		return "", err
	}
	return string(results[0].Rows[0][0]), nil
}

// fetch passes on up to count rows, and returns how many to fetch next, or 0 at the end.
func (r *cursorReader) fetch(ctx context.Context, count int) (next int, _ error) {
	batch, err := r.await(ctx, 1)
	if err != nil {
		return 0, err
	}
	var excess []excessRow
	rows, bytes := 0, 0
	err = r.query(ctx, leadingCursor, count, func(values [][]byte) {
		size := rowSize(values)
		if rows, bytes = rows+1, bytes+size; rows == 1 || bytes <= batchLimit {
			batch.add(values)
		} else {
			excess = append(excess, excessRow{size: size, hash: r.hash(values)})
		}
	})
	if err == nil {
		err = r.pass(ctx, batch)
	}
	for err == nil && len(excess) > 0 {
		excess, err = r.refetch(ctx, excess)
	}
	if err != nil || rows < count {
		return 0, err
	}
	return max(1, min(batchTarget/(bytes/rows+1), batchGrowth*count, maxBatchRows)), nil
}

// refetch passes on as many of the excess rows as fit into a batch, and returns the others.
func (r *cursorReader) refetch(ctx context.Context, excess []excessRow) ([]excessRow, error) {
	count := 1
	for bytes := excess[0].size; count < len(excess) && bytes+excess[count].size <= batchLimit; count++ {
		bytes += excess[count].size
	}
	batch, err := r.await(ctx, 1)
	if err != nil {
		return nil, err
	}
	if skipped := r.passed - r.trailing; skipped > 0 {
		if err := r.conn.Exec(ctx, fmt.Sprintf("MOVE FORWARD %d IN %s", skipped, trailingCursor)).Close(); err != nil {
			return nil, err
		}
	}
	r.trailing = r.passed + int64(count)
	err = r.query(ctx, trailingCursor, count, func(values [][]byte) {
		if r.hash(values) == excess[batch.rows].hash {
			batch.add(values)
		}
	})
	if err != nil {
		return nil, err
	}
	if batch.rows != count {
		return nil, ErrUnstableRows
	}
	return excess[count:], r.pass(ctx, batch)
}

// query has no deadline, because the first FETCH may sort a whole table.
func (r *cursorReader) query(ctx context.Context, cursor string, count int, row func([][]byte)) error {
	result := r.conn.ExecParams(ctx, fmt.Sprintf("FETCH FORWARD %d FROM %s", count, cursor), nil, nil, nil, nil)
	for result.NextRow() {
		row(result.Values())
	}
	_, err := result.Close()
	r.sentAt = time.Now()
	return err
}

// pass hands a batch to the caller. After an oversized row, it reads no further until that row is released.
func (r *cursorReader) pass(ctx context.Context, batch *rowBatch) error {
	r.passed += int64(batch.rows)
	oversized := len(batch.data) > batchLimit
	r.full <- batch
	if !oversized {
		return nil
	}
	if _, err := r.await(ctx, cap(r.free)); err != nil {
		return err
	}
	for range cap(r.free) {
		r.free <- new(rowBatch)
	}
	return nil
}

// await takes a number of free batches and returns the last. It sends heartbeats while it waits.
func (r *cursorReader) await(ctx context.Context, batches int) (batch *rowBatch, _ error) {
	for batches > 0 {
		select {
		case batch = <-r.free:
			batches--
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-time.After(time.Until(r.sentAt.Add(HeartbeatInterval))):
			if err := r.exec(ctx, "-- heartbeat"); err != nil {
				return nil, err
			}
		}
	}
	return batch, nil
}

func (r *cursorReader) exec(ctx context.Context, sql string) error {
	ctx, cancel := context.WithTimeout(ctx, DefaultTimeout)
	defer cancel()
	r.sentAt = time.Now()
	return r.conn.Exec(ctx, sql).Close()
}

func (r *cursorReader) hash(values [][]byte) uint64 {
	var h maphash.Hash
	h.SetSeed(r.seed)
	for _, value := range values {
		maphash.WriteComparable(&h, [2]uint64{uint64(valueLength(value)), maphash.Bytes(r.seed, value)})
	}
	return h.Sum64()
}

// rowBatch holds the values of rows back to back.
type rowBatch struct {
	rows    int
	data    []byte
	lengths []int32
}

const nullLength = -1

func valueLength(value []byte) int32 {
	if value == nil {
		return nullLength
	}
	return int32(len(value))
}

// rowSize is the memory that a row takes in a batch.
func rowSize(values [][]byte) int {
	size := 4 * len(values)
	for _, value := range values {
		size += len(value)
	}
	return size
}

func (b *rowBatch) add(values [][]byte) {
	if b.data == nil {
		b.data = make([]byte, 0, rowSize(values)) // not nil, so that an empty value differs from NULL
	}
	b.rows++
	for _, value := range values {
		b.data, b.lengths = append(b.data, value...), append(b.lengths, valueLength(value))
	}
}

func (b *rowBatch) each(do func([][]byte) error) error {
	values := make([][]byte, len(b.lengths)/max(1, b.rows))
	data, lengths := b.data, b.lengths
	for range b.rows {
		for i := range values {
			if values[i] = nil; lengths[i] != nullLength {
				values[i], data = data[:lengths[i]:lengths[i]], data[lengths[i]:]
			}
		}
		lengths = lengths[len(values):]
		if err := do(values); err != nil {
			return err
		}
	}
	return nil
}

func (b *rowBatch) reset() { *b = rowBatch{data: b.data[:0], lengths: b.lengths[:0]} }
