package schema

import "math"

// nameBytesPerRecordByte is generous because not every converter writes names.
const nameBytesPerRecordByte = 16

// budget bounds the expansion of one payload. The result can be quadratic in the payload's
// size: each object of an array gets the fields of all the others, and each nested struct is
// named after its whole path.
type budget struct {
	values    int // JSON keys and values, and struct fields
	nameBytes int // of struct names, and of fields that the payload does not spell out
}

func newBudget(maxRecordBytes int) budget {
	if maxRecordBytes == 0 {
		return budget{values: math.MaxInt, nameBytes: math.MaxInt}
	}
	return budget{values: maxRecordBytes, nameBytes: nameBytesPerRecordByte * maxRecordBytes}
}

func (b *budget) exceeded() bool { return b.values < 0 || b.nameBytes < 0 }

func (b *budget) spendValues(n int) bool {
	b.values -= n
	return !b.exceeded()
}

func (b *budget) spendName(size int) bool {
	b.nameBytes -= size
	return !b.exceeded()
}
