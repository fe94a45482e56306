package polling

import (
	"github.com/outbox-relay/outbox-relay/internal/progress/cursor"
	"github.com/outbox-relay/outbox-relay/schema"
)

// backlogFactor is how many times the usual number of rows one read of a backlog may request. Each read costs a
// round trip, which takes longer than its rows do if the database is distant.
const backlogFactor = 8

// batch buffers the rows of one read, because none may be sent before the read has committed.
type batch struct {
	maxRows  int // outside a backlog
	maxBytes int

	limit    int // rows to request
	columns  int
	position int  // index of the position column
	size     int  // of the values, in bytes; it outlasts release
	cut      bool // rows were dropped for lack of room

	data      []byte
	lengths   []int // of each value in data, -1 for NULL
	positions []int64
}

// reset prepares the next read.
func (b *batch) reset(columns, position int) {
	b.limit = b.nextLimit()
	b.columns, b.position, b.size, b.cut = columns, position, 0, false
	b.data, b.lengths, b.positions = b.data[:0], b.lengths[:0], b.positions[:0]
}

// nextLimit requests no more rows than are likely to fit, because the server would send the others in vain.
func (b *batch) nextLimit() int {
	if b.cut {
		return b.rows()
	}
	if !b.full() {
		return min(2*b.limit, b.maxRows)
	}
	room := b.maxBytes - b.maxBytes/16 // for rows that are a little larger
	fitting := max(b.rows(), room/(b.size/b.rows()))
	return min(2*b.rows(), fitting, backlogFactor*b.maxRows)
}

// grown reports whether the read requests more than the usual number of rows.
func (b *batch) grown() bool { return b.limit > b.maxRows }

// release frees a buffer that a large row has grown.
func (b *batch) release() {
	if cap(b.data) > 2*b.maxBytes {
		b.data = nil
	}
}

// add copies a row if there is room. Rows that share a position stay together, because the
// next read starts after it.
func (b *batch) add(values [][]byte) error {
	position, err := cursor.Parse(schema.Datum{Bytes: values[b.position]})
	if err != nil || b.cut {
		return err
	}
	size := 0
	for _, v := range values {
		size += len(v)
	}
	if b.rows() > 0 && position != b.last() && b.size+size > b.maxBytes {
		b.cut = true
		return nil
	}
	b.positions, b.size = append(b.positions, position), b.size+size
	for _, v := range values {
		b.data = append(b.data, v...)
		if v == nil {
			b.lengths = append(b.lengths, -1)
		} else {
			b.lengths = append(b.lengths, len(v))
		}
	}
	return nil
}

func (b *batch) rows() int { return len(b.positions) }

// last returns the highest position. The batch must not be empty.
func (b *batch) last() int64 { return b.positions[len(b.positions)-1] }

// full reports whether the same query may have more rows. The server may have limited a grown read to maxRows, and
// taking that for the end would close gaps that have rows.
func (b *batch) full() bool { return b.cut || b.rows() >= min(b.limit, b.maxRows) }

// each calls do for each row. The values are valid during the call.
func (b *batch) each(do func(row int, values []schema.Datum) error) error {
	data := b.data
	values := make([]schema.Datum, b.columns)
	for row := range b.positions {
		for i, n := range b.lengths[row*b.columns:][:b.columns] {
			if n < 0 {
				values[i] = schema.Datum{Kind: schema.Null}
				continue
			}
			values[i] = schema.Datum{Kind: schema.Text, Bytes: data[:n:n]}
			data = data[n:]
		}
		if err := do(row, values); err != nil {
			return err
		}
	}
	return nil
}
