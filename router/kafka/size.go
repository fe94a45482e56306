package kafka

import (
	"math/bits"

	"github.com/outbox-relay/outbox-relay/router"
)

// Records are measured as Kafka's Java producer does it, so that the same records fit under the same max.request.size.

const (
	// batchOverhead is the size of a record batch's header (format 2).
	batchOverhead = 61
	// maxRecordOverhead is what a record takes at most beside key, value and
	// headers: 5 bytes of length, 10 of timestamp, 5 of offset, 1 of attributes.
	maxRecordOverhead = 21
)

// RecordSize is the upper bound of a record's encoded size in bytes (DefaultRecord.recordSizeUpperBound).
func RecordSize(r *router.Record) int {
	size := maxRecordOverhead + bytesSize(r.Key) + bytesSize(r.Value) + varintSize(len(r.Headers))
	for i := range r.Headers {
		size += headerSize(&r.Headers[i])
	}
	return size
}

// headerSize is a header's encoded size in bytes.
func headerSize(h *router.Header) int {
	return varintSize(len(h.Key)) + len(h.Key) + bytesSize(h.Value)
}

// Fits reports whether a batch with one record of this size is within max.request.size.
func Fits(size, maxRequestSize int) bool { return size+batchOverhead <= maxRequestSize }

// bytesSize is the size of a length-prefixed field; null has the length -1,
// which takes one byte.
func bytesSize(b []byte) int {
	if b == nil {
		return 1
	}
	return varintSize(len(b)) + len(b)
}

// varintSize is the size of a non-negative number as a zigzag varint.
func varintSize(n int) int {
	return (bits.Len64(uint64(n)<<1|1) + 6) / 7
}
