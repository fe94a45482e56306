package receipt

import (
	"crypto/sha256"
	"encoding/binary"
	"hash/fnv"
)

// Origin is what the source knows about an event beyond its place and record. All fields are optional.
type Origin struct {
	// Renumbered is the WAL position at which the table of a polled row was last found to reuse positions.
	Renumbered uint64
	// SharedUpTo is the position up to which that table's positions say nothing about the order.
	SharedUpTo uint64
	// FirstLSN is a WAL position after the events that were streamed from earlier tables of the same name.
	FirstLSN uint64
	// FirstOID tells the table from those.
	FirstOID uint32
	// Bypassed reports that a stream may have sent newer events of the key without this one.
	Bypassed bool
	// Content stands for a value whose encoding depends on earlier events, as an envelope's does.
	Content Fingerprint
}

func (o *Origin) hasContent() bool { return o.Content != Fingerprint{} }

// unknownNumbering is in the receipts before format 4.
const unknownNumbering = 0

// PolledPlace returns the Place of a polled row. Its Row identifies the numbering: the table, and
// the last reset of its positions.
func PolledPlace(table string, o *Origin, position uint64) Place {
	h := fnv.New64a()
	h.Write(binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint64(make([]byte, 0, 12), o.Renumbered), o.FirstOID))
	h.Write([]byte(table))
	return Place{Row: h.Sum64() | 1, Position: position}
}

// Digester computes Origin.Content without allocating. The zero value is ready for use.
type Digester struct{ buffer []byte }

// Add appends one input of the value. Nil differs from empty.
func (d *Digester) Add(data []byte) {
	sum := sha256.Sum256(data)
	d.buffer = append(appendLength(d.buffer, data), sum[:]...)
}

// Sum returns the digest of the inputs since the last call.
func (d *Digester) Sum() Fingerprint {
	sum := sha256.Sum256(d.buffer)
	d.buffer = d.buffer[:0]
	return Fingerprint(sum[:])
}
