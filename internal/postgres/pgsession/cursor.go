package pgsession

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/outbox-relay/outbox-relay/internal/base/memlimit"
)

const (
	// batchTarget is the size at which a FETCH aims, judging by the previous one.
	batchTarget = 512 << 10
	// batchLimit bounds a batch in memory, except that a batch has at least one row.
	batchLimit   = 2 * batchTarget
	maxBatchRows = 10_000
	// batchGrowth limits the rows of a FETCH, relative to the previous one. Each step costs a round trip, so
	// both this limit and the first FETCH grow with the number of requests in flight.
	batchGrowth = 8
	// One more FETCH is in flight for each roundTripPerFetch of the round-trip time, which allows 200 MB/s up
	// to 80 ms. Each needs a batch of its own, so maxInFlight bounds the memory.
	roundTripPerFetch = 2500 * time.Microsecond
	maxInFlight       = 32
)

// ErrUnstableRows means that a query returned other rows when it was repeated in the same snapshot.
var ErrUnstableRows = errors.New("the query returned different rows when it was repeated; remove volatile functions from its condition and order")

// ReadRows calls do with each row of a query, as text; a NULL is nil. The values are valid only during the call.
// The connection must be in a transaction, and after an error it must be closed.
//
// do may block for any time. If it stopped reading a result instead, the server could not tell it from a
// client that has vanished. So a goroutine fetches bounded batches from a cursor, and sends heartbeats while do is busy
// or a response is slow to arrive.
func ReadRows(ctx context.Context, conn *pgx.Conn, sql string, do func(values [][]byte) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	r := &cursorReader{conn: conn.PgConn(), seed: maphash.MakeSeed(), full: make(chan *rowBatch, maxInFlight+1), free: make(chan *rowBatch, maxInFlight+1)}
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

	batches   int           // that exist
	roundTrip time.Duration // the shortest so far
	narrow    bool          // the latest rows fit into a batch, so the next ones can be requested ahead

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
	defer memlimit.Reserve(int64(r.depth()-1) * batchLimit)()
	for count := r.depth(); count > 0; {
		if count, err = r.fetch(ctx, count); err != nil {
			return err
		}
	}
	if err := r.releaseBatches(ctx); err != nil {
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
	r.roundTrip = time.Since(r.sentAt)
	return string(results[0].Rows[0][0]), nil
}

// request is a FETCH in flight. Its batch is reserved, so that the response can be read without waiting for the caller.
type request struct {
	count  int
	batch  *rowBatch
	sentAt time.Time
}

// burst is a series of pipelined requests.
type burst struct {
	pipeline  *pgconn.Pipeline
	heartbeat *responseHeartbeat
	inFlight  []request
	count     int // of the next request; 0 after the last row

	// Once a row was discarded or is oversized, all later rows of the burst are discarded.
	excess    []excessRow
	oversized bool
}

func (b *burst) overflowed() bool { return b.oversized || len(b.excess) > 0 }

// fetch passes on rows for as long as the caller frees batches in time. It returns how many to request next, or 0 at the end.
func (r *cursorReader) fetch(ctx context.Context, count int) (next int, err error) {
	batch, err := r.take(ctx)
	if err != nil {
		return 0, err
	}
	b := &burst{pipeline: r.conn.StartPipeline(ctx), count: count}
	err = b.send(batch)
	b.heartbeat = startResponseHeartbeat(r.conn)
	for err == nil && len(b.inFlight) > 0 {
		if err = r.sendAhead(b); err == nil {
			err = r.receive(b)
		}
	}
	err, r.sentAt = b.heartbeat.finish(ctx, cmp.Or(err, b.pipeline.Close())), time.Now()
	if err == nil && b.oversized {
		err = r.releaseBatches(ctx)
	}
	for err == nil && len(b.excess) > 0 {
		b.excess, err = r.refetch(ctx, b.excess)
	}
	return b.count, err
}

func (b *burst) send(batch *rowBatch) error {
	b.inFlight = append(b.inFlight, request{count: b.count, batch: batch, sentAt: time.Now()})
	b.pipeline.SendQueryParams(fetchSQL(leadingCursor, b.count), nil, nil, nil, nil)
	return b.pipeline.Sync()
}

func fetchSQL(cursor string, count int) string {
	return fmt.Sprintf("FETCH FORWARD %d FROM %s", count, cursor)
}

// depth is how many requests may be in flight.
func (r *cursorReader) depth() int { return min(1+int(r.roundTrip/roundTripPerFetch), maxInFlight) }

func (r *cursorReader) sendAhead(b *burst) error {
	for b.count > 0 && r.narrow && !b.overflowed() && len(b.inFlight) < r.depth() {
		batch := r.tryTake()
		if batch == nil {
			break
		}
		if !b.heartbeat.suspend() {
			r.free <- batch
			break
		}
		err := b.send(batch)
		b.heartbeat.resume()
		if err != nil {
			return err
		}
	}
	return nil
}

// receive reads the oldest response, and hands its batch to the caller. It has no deadline, because the first FETCH may sort a whole table.
func (r *cursorReader) receive(b *burst) error {
	req := b.inFlight[0]
	b.inFlight = b.inFlight[1:]
	response, err := b.pipeline.GetResults()
	result, ok := response.(*pgconn.ResultReader)
	if !ok {
		return cmp.Or(err, fmt.Errorf("unexpected response %T to FETCH", response))
	}
	rows, bytes := 0, 0
	for result.NextRow() {
		values := result.Values()
		size := rowSize(values)
		if rows, bytes = rows+1, bytes+size; !b.overflowed() && (rows == 1 || bytes <= batchLimit) {
			req.batch.add(values)
			b.oversized = bytes > batchLimit
		} else {
			b.excess = append(b.excess, excessRow{size: size, hash: r.hash(values)})
		}
	}
	if _, err := result.Close(); err != nil {
		return err
	}
	if _, err := b.pipeline.GetResults(); err != nil { // of the Sync
		return err
	}
	r.roundTrip = min(r.roundTrip, time.Since(req.sentAt))
	r.pass(req.batch)
	if b.count = 0; rows == req.count {
		b.count = max(1, min(batchTarget/(bytes/rows+1), batchGrowth*r.depth()*req.count, maxBatchRows))
		r.narrow = bytes/rows <= batchLimit
	}
	return nil
}

// pass hands a batch to the caller.
func (r *cursorReader) pass(batch *rowBatch) {
	r.passed += int64(batch.rows)
	r.full <- batch
}

// tryTake returns a free batch, or nil. Beside those in flight, there is one for the caller to work on.
func (r *cursorReader) tryTake() *rowBatch {
	select {
	case batch := <-r.free:
		return batch
	default:
	}
	if r.batches > r.depth() {
		return nil
	}
	r.batches++
	if r.narrow { // growing each of many batches step by step would keep the garbage collector busy
		return &rowBatch{data: make([]byte, 0, batchTarget)}
	}
	return new(rowBatch)
}

func (r *cursorReader) take(ctx context.Context) (*rowBatch, error) {
	if batch := r.tryTake(); batch != nil {
		return batch, nil
	}
	return r.await(ctx)
}

// releaseBatches waits until the caller is done with all rows, and frees their memory. That keeps two oversized rows apart.
func (r *cursorReader) releaseBatches(ctx context.Context) error {
	for ; r.batches > 0; r.batches-- {
		if _, err := r.await(ctx); err != nil {
			return err
		}
	}
	return nil
}

// await waits for a free batch, and sends heartbeats meanwhile.
func (r *cursorReader) await(ctx context.Context) (*rowBatch, error) {
	for {
		select {
		case batch := <-r.free:
			return batch, nil
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-time.After(time.Until(r.sentAt.Add(HeartbeatInterval))):
			if err := r.exec(ctx, "-- heartbeat"); err != nil {
				return nil, err
			}
		}
	}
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
