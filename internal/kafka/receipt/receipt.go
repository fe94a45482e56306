// Package receipt decides which replayed events are already in Kafka.
//
// Every Kafka transaction includes receipts, which list a fingerprint of each of its events. An
// event is skipped only if a committed receipt lists its fingerprint. Positions merely guide the
// search: restores, promotions and clones reuse them, so skipping by position loses events.
package receipt

import (
	"cmp"
	"context"
	"encoding/binary"
	"slices"
)

// Place locates an event in its source.
type Place struct {
	LSN      uint64 // commit LSN; 0 for a polled row
	Row      uint64 // number within the transaction; see PolledPlace for a polled row
	Position uint64 // value of the position column; 0 if it is not known
}

func (p Place) polled() bool { return p.LSN == 0 }

// SharesReceipt reports whether one receipt may list two events. That of polled rows has one numbering.
func (p Place) SharesReceipt(other Place) bool { return !p.polled() || p.Row == other.Row }

// precedes compares in WAL order.
func (p Place) precedes(other Place) bool {
	return cmp.Or(cmp.Compare(p.LSN, other.LSN), cmp.Compare(p.Row, other.Row)) < 0
}

// Receipt lists consecutive events of one Kafka transaction.
type Receipt struct {
	Last         Place // of the last event
	Fingerprints []Fingerprint
}

// A receipt is stored as a version byte, the three big-endian numbers of its Place, and the fingerprints.
const (
	version    = 1
	headerSize = 1 + 3*8

	maxFingerprints = 4096
)

// Capacity returns how many fingerprints a receipt of at most size bytes holds. It is at least 1.
func Capacity(size int) int { return max(1, min(maxFingerprints, (size-headerSize)/fingerprintSize)) }

// Encode returns the value of the receipt's record.
func (r Receipt) Encode() []byte {
	value := append(make([]byte, 0, headerSize+fingerprintSize*len(r.Fingerprints)), version)
	for _, number := range [...]uint64{r.Last.LSN, r.Last.Row, r.Last.Position} {
		value = binary.BigEndian.AppendUint64(value, number)
	}
	for i := range r.Fingerprints {
		value = append(value, r.Fingerprints[i][:]...)
	}
	return value
}

// decode reuses the receipt's memory. It reports false for a malformed value or another version.
func (r *Receipt) decode(value []byte) bool {
	if len(value) <= headerSize || value[0] != version || (len(value)-headerSize)%fingerprintSize != 0 {
		return false
	}
	r.Last = Place{
		LSN:      binary.BigEndian.Uint64(value[1:]),
		Row:      binary.BigEndian.Uint64(value[9:]),
		Position: binary.BigEndian.Uint64(value[17:]),
	}
	r.Fingerprints = r.Fingerprints[:0]
	for chunk := range slices.Chunk(value[headerSize:], fingerprintSize) {
		r.Fingerprints = append(r.Fingerprints, Fingerprint(chunk))
	}
	return true
}

// Log is the receipts partition as it was after all earlier producers were fenced.
type Log struct {
	Start int64
	End   int64 // exclusive
	// Read visits the committed transactional records in [from, to), in order. It stops at an
	// error of visit, and returns it.
	Read func(ctx context.Context, from, to int64, visit func(offset int64, value []byte) error) error
}

// scan visits the valid receipts in [from, to). Ignoring the others can only cause duplicates.
// The receipt is valid during the call.
func (l Log) scan(ctx context.Context, from, to int64, visit func(offset int64, r *Receipt) error) error {
	var r Receipt
	return l.Read(ctx, from, to, func(offset int64, value []byte) error {
		if !r.decode(value) {
			return nil
		}
		return visit(offset, &r)
	})
}

// backward yields ranges of offsets from the end of the log to its start. They grow,
// because a fetch has a fixed cost and a receipt may list one event or thousands.
func (l Log) backward(yield func(from, to int64) bool) {
	const firstSpan, maxSpan = 16, 8192
	for to, span := l.End, int64(firstSpan); to > l.Start; to, span = to-span, min(2*span, maxSpan) {
		if !yield(max(l.Start, to-span), to) {
			return
		}
	}
}

// Matcher recognizes the events of one session that earlier sessions have committed.
type Matcher interface {
	// Match must be called once for each event, in the order in which they were read.
	Match(ctx context.Context, e *Event, f Fingerprint) (Verdict, error)
}

// Verdict says what to do with an event.
type Verdict struct {
	Delivered bool       // skip it
	Reopening *Reopening // commit this with it; may be nil
}
