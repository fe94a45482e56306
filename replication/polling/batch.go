package polling

import (
	"github.com/outbox-relay/outbox-relay/internal/progress/cursor"
	"github.com/outbox-relay/outbox-relay/schema"
)

// batch buffers the rows of one read, because none may be sent before the read has committed.
type batch struct {
	maxRows  int
	maxBytes int

	limit    int // rows to request
	columns  int
	position int  // index of the position column
	cut      bool // rows were dropped for lack of room

	data      []byte
	lengths   []int // of each value in data, -1 for NULL
	positions []int64
}

// reset prepares the next read. It requests no more rows than last fitted, because the server
// would send the others in vain.
func (b *batch) reset(columns, position int) {
	b.limit = min(2*b.limit, b.maxRows)
	if b.cut {
		b.limit = b.rows()
	}
	b.columns, b.position, b.cut = columns, position, false
	b.data, b.lengths, b.positions = b.data[:0], b.lengths[:0], b.positions[:0]
}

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
	if b.rows() > 0 && position != b.last() && len(b.data)+size > b.maxBytes {
		b.cut = true
		return nil
	}
	b.positions = append(b.positions, position)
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

// full reports whether the same query may have more rows.
func (b *batch) full() bool { return b.cut || b.rows() >= b.limit }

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
