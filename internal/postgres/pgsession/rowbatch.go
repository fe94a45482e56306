package pgsession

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
