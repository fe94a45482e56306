package polling

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/outbox-relay/outbox-relay/replication"
	"github.com/outbox-relay/outbox-relay/schema"
)

// outbox is one table that is polled, and its row of progress.
type outbox struct {
	table
	rel     *schema.Relation
	at      int // index of the position's column
	wanted  bool
	version int64 // of the row of progress, as this process left it

	read, acked progress
	unwritten   bool      // acked has moved since it was written
	begun       bool      // the rows from before are done with
	writtenAt   time.Time // when the write was asked for that the lease counts from

	closing closing
	askedAt time.Time // when it was last asked who may fill a gap
	lost    int64     // read.lost when a row came last
	file    uint32    // of the sequence: another one has begun anew; 0 before the first look

	peekSQL, readSQL string
}

// prepare writes the statements for the table as it is now.
func (o *outbox) prepare(c *Config) {
	o.at = o.rel.Index(c.Position)
	fill := strings.NewReplacer("$outbox", o.quoted(), "$position", replication.Quote(c.Position), "$columns", replication.ColumnsSQL(o.rel),
		"$file", "(SELECT pg_relation_filenode("+replication.Literal(o.sequence)+"::regclass))")
	o.peekSQL, o.readSQL = fill.Replace(peekSQL), fill.Replace(c.fill(readSQL))
}

// peekSQL asks whether there is anything new. Not by EXISTS: in the middle of a
// backlog the planner would take a sequential scan for it.
const peekSQL = `(SELECT 1 FROM $outbox WHERE $position > $1 ORDER BY $position LIMIT 1) UNION ALL SELECT 1 WHERE $file <> $2`

// readSQL reads late and new rows in one snapshot, and changes the row of progress if
// there are any, so that its commit proves theirs to be on disk. The first three columns
// tell whether the row was still as it was left, whether it was changed, and whether the
// numbers still are those of before.
const readSQL = `WITH got AS MATERIALIZED (
	SELECT * FROM (
		SELECT late.* FROM unnest($5::int8[], $6::int8[]) gap(lo, hi) CROSS JOIN LATERAL (
			SELECT $columns FROM $outbox WHERE $position BETWEEN gap.lo AND gap.hi ORDER BY $position LIMIT $8) late
		UNION ALL
		(SELECT $columns FROM $outbox WHERE $position > $4 ORDER BY $position LIMIT $8)) both_kinds
	ORDER BY $position LIMIT $8
), mine AS (
	UPDATE $progress SET version = version + 1, lease_until = clock_timestamp() + $7::interval, done = $9, gap_lo = $10, gap_hi = $11
	WHERE name = $1 AND outbox = $2 AND owner = $3 AND version = $12 AND EXISTS (SELECT FROM got) RETURNING outbox
)
SELECT r.owner = $3 AND r.version = $12, m.outbox IS NOT NULL, $file = $13, got.*
FROM $progress r LEFT JOIN mine m ON true LEFT JOIN got ON m.outbox IS NOT NULL
WHERE r.name = $1 AND r.outbox = $2 ORDER BY got.$position`

// pinSQL makes values have the text that the WAL would give, the commit wait for the
// disk whatever the database's default is, and row security an error instead of a
// silent filter. JIT would compile for seconds where there are many gaps. Where many rows
// have come late together, anything but the index would sort them all at each read.
var pinSQL = replication.PinSQL(map[string]string{
	"synchronous_commit": "on", "row_security": "off", "jit": "off", "enable_bitmapscan": "off", "enable_seqscan": "off",
})

const beginSQL = `BEGIN TRANSACTION ISOLATION LEVEL READ COMMITTED`

// ready asks whether there may be rows to read.
func (o *outbox) ready(ctx context.Context, conn *pgx.Conn) (bool, error) {
	result := conn.PgConn().ExecParams(ctx, o.peekSQL, [][]byte{integer(o.read.done), integer(int64(o.file))}, []uint32{pgtype.Int8OID, pgtype.Int8OID}, nil, nil).Read()
	if result.Err != nil {
		return false, passing(fmt.Errorf("look for new rows of %s: %w", o.rel, result.Err))
	}
	return len(result.Rows) > 0, nil
}

// fetch reads the next rows into b, in one round trip. After an error, that of the
// commit included, nothing of b may be used.
func (o *outbox) fetch(ctx context.Context, s *Source, b *batch) error {
	b.reset(len(o.rel.Columns))
	lo, hi := o.read.arrays()
	ackedLo, ackedHi := o.acked.arrays()
	params := [][]byte{[]byte(s.cfg.Name), integer(int64(o.oid)), []byte(s.cfg.Owner), integer(o.read.done), lo, hi, interval(s.cfg.Lease),
		integer(int64(b.limit)), integer(o.acked.done), ackedLo, ackedHi, integer(o.version), integer(int64(o.file))}
	asked := time.Now()
	p := s.conn.PgConn().StartPipeline(ctx)
	for _, sql := range []string{beginSQL, pinSQL} {
		p.SendQueryParams(sql, nil, nil, nil, nil)
	}
	p.SendQueryParams(o.readSQL, params, readTypes, nil, nil)
	p.SendQueryParams("COMMIT", nil, nil, nil, nil)
	err := p.Sync()
	if err == nil {
		err = b.receive(p)
	}
	if closeErr := p.Close(); err == nil {
		err = closeErr
	}
	if err != nil {
		return passing(replication.Reading(o.rel, err))
	}
	if !b.mine {
		return errLeaseLost
	}
	if b.wrote {
		o.wrote(asked)
	}
	return nil
}

// record is what is to be noted of the table.
func (o *outbox) record() record { return record{&o.table, o.version, &o.acked, o.begun} }

// wrote notes that the row of progress was changed and the lease renewed.
func (o *outbox) wrote(asked time.Time) {
	o.version++
	o.writtenAt, o.unwritten = asked, false
}

var readTypes = []uint32{pgtype.TextOID, pgtype.OIDOID, pgtype.TextOID, pgtype.Int8OID, pgtype.Int8ArrayOID, pgtype.Int8ArrayOID, pgtype.TextOID,
	pgtype.Int8OID, pgtype.Int8OID, pgtype.Int8ArrayOID, pgtype.Int8ArrayOID, pgtype.Int8OID, pgtype.Int8OID}

func integer(n int64) []byte { return strconv.AppendInt(nil, n, 10) }

func interval(d time.Duration) []byte {
	return append(strconv.AppendInt(nil, d.Microseconds(), 10), " microseconds"...)
}

// batch is the rows of one read. It keeps them, in memory that is used again, because
// none may be handed on before the commit is known.
type batch struct {
	most, size  int // rows asked for, and bytes kept, at most
	limit       int // rows asked for now
	columns     int
	mine, wrote bool
	restarted   bool // the sequence was, and the rows must not be used
	cut         bool // there was no room for all
	data        []byte
	lengths     []int // of each value in data, -1 for NULL
	seen        int   // rows that came
}

// reset prepares the next read. It asks for no more rows than there was room for, because the
// server would read and send the others in vain.
func (b *batch) reset(columns int) {
	limit := min(2*b.limit, b.most)
	if b.cut {
		limit = b.rows()
	}
	*b = batch{most: b.most, size: b.size, limit: max(limit, 1), columns: columns, data: b.data[:0], lengths: b.lengths[:0]}
}

// receive reads the answers to a pipeline to their end.
func (b *batch) receive(p *pgconn.Pipeline) error {
	for {
		result, err := p.GetResults()
		if err != nil {
			return err
		}
		rows, ok := result.(*pgconn.ResultReader)
		if !ok {
			return nil // the answer to Sync
		}
		for rows.NextRow() {
			if values := rows.Values(); len(values) == b.columns+3 {
				b.keep(values)
			}
		}
		if _, err := rows.Close(); err != nil {
			return err
		}
	}
}

func (b *batch) keep(values [][]byte) {
	b.mine, b.wrote, b.restarted = string(values[0]) == "t", string(values[1]) == "t", string(values[2]) != "t"
	if !b.wrote {
		return // a row of the join alone
	}
	b.seen++
	size := 0
	for _, v := range values[3:] {
		size += len(v)
	}
	if b.cut = b.cut || len(b.lengths) > 0 && len(b.data)+size > b.size; b.cut {
		return // the next read brings it again
	}
	for _, v := range values[3:] {
		b.data = append(b.data, v...)
		if v == nil {
			b.lengths = append(b.lengths, -1)
		} else {
			b.lengths = append(b.lengths, len(v))
		}
	}
}

// rows is how many are kept.
func (b *batch) rows() int { return len(b.lengths) / b.columns }

// full reports whether the table may have more rows of the same range.
func (b *batch) full() bool { return b.cut || b.seen >= b.limit }

// each calls do for each row. The values are valid until the next read.
func (b *batch) each(into []schema.Datum, do func([]schema.Datum) error) error {
	data := b.data
	for lengths := b.lengths; len(lengths) > 0; lengths = lengths[b.columns:] {
		into = into[:0]
		for _, n := range lengths[:b.columns] {
			if n < 0 {
				into = append(into, schema.Datum{Kind: schema.Null})
				continue
			}
			into = append(into, schema.Datum{Kind: schema.Text, Bytes: data[:n:n]})
			data = data[n:]
		}
		if err := do(into); err != nil {
			return err
		}
	}
	return nil
}

// writers are those who may still insert rows with numbers that were drawn before a moment. An INSERT locks its table before
// it draws a position, and lets go after its rows can be seen. So once all who held the lock at that moment are gone, a read
// shows every row from before that there will ever be. Old transactions that have not written to the table hold nothing up.
type writers struct {
	left []writer // nil if nobody was asked for yet
	next []writer // who held the lock when the last of them was gone
}

// writer is a transaction that may have drawn positions. One that was prepared goes by
// another virtual id after a restart of the server, but keeps its transaction ids.
type writer struct {
	virtual string
	xids    []string
}

// Who writes to a partition by its own name locks that one alone.
const writersSQL = `SELECT virtualtransaction, coalesce(array_agg(transactionid::text) FILTER (WHERE locktype = 'transactionid' AND mode = 'ExclusiveLock'), '{}')
	FROM pg_catalog.pg_locks GROUP BY 1 HAVING bool_or(locktype = 'relation' AND granted
		AND relation IN (SELECT unnest($1::oid[]) UNION SELECT relid FROM unnest($1::oid[]) root, pg_partition_tree(root))
		AND database = (SELECT oid FROM pg_catalog.pg_database WHERE datname = current_database())
		AND mode IN ('RowExclusiveLock', 'ShareRowExclusiveLock', 'ExclusiveLock', 'AccessExclusiveLock'))`

// gone reports whether none is left of those whom the first call has found.
func (w *writers) gone(ctx context.Context, conn *pgx.Conn, tables []uint32) (bool, error) {
	now := []writer{}
	var one writer
	err := replication.EachRow(ctx, conn, []any{&one.virtual, &one.xids}, func() error {
		now = append(now, one)
		one.xids = nil
		return nil
	}, writersSQL, tables)
	if err != nil {
		return false, fmt.Errorf("ask who writes to the outbox: %w", err)
	}
	if w.left == nil {
		w.left = now
	}
	w.next = now
	return !anyLeft(w.left, now), nil
}

// anyLeft reports whether one of before is among those of now.
func anyLeft(before, now []writer) bool {
	there := make(map[string]bool)
	for _, w := range now {
		there[w.virtual] = true
		for _, xid := range w.xids {
			there["xid "+xid] = true
		}
	}
	return slices.ContainsFunc(before, func(w writer) bool {
		return there[w.virtual] || slices.ContainsFunc(w.xids, func(xid string) bool { return there["xid "+xid] })
	})
}

// closing answers which of a table's gaps will never be filled: those that a read does not fill after all are gone who wrote when
// the gap was seen.
type closing struct {
	writers
	limit  int64 // what had been read when they were asked for
	proven int64 // gaps up to here are closed by the next read that does not fill them
}

// ask looks at who writes, after a read that came up to limit.
func (c *closing) ask(ctx context.Context, conn *pgx.Conn, table uint32, limit int64) error {
	if c.left == nil {
		c.limit = limit
	}
	gone, err := c.gone(ctx, conn, []uint32{table})
	if err != nil || !gone {
		return err
	}
	c.proven, c.limit, c.left = c.limit, limit, c.next
	if len(c.next) == 0 {
		c.proven = limit
	}
	return nil
}
