package receipt

import (
	"crypto/sha256"
	"encoding/binary"
	"hash"

	"github.com/outbox-relay/outbox-relay/router"
)

const fingerprintSize = 16

// Fingerprint is a truncated SHA-256 of an event's identity and record.
type Fingerprint [fingerprintSize]byte

// Event is what a fingerprint covers.
type Event struct {
	Place
	Origin
	Table   string // set together with Position
	Refused bool   // the record stands for an event that could not be routed or encoded
	Record  *router.Record
}

// runIDHeader changes at every start of the relay.
const runIDHeader = "__debezium.context.runId"

// Hasher computes fingerprints without allocating. It is not safe for concurrent use.
//
// Fingerprints are stored, so a change to their input causes duplicates after an upgrade.
type Hasher struct {
	scope  []byte
	sha    hash.Hash
	buffer []byte
}

// NewHasher returns a Hasher whose fingerprints hold only for one Kafka cluster and one dead-letter
// topic. Receipts that were mirrored to another cluster therefore prove nothing.
func NewHasher(clusterID, deadLetterTopic string) *Hasher {
	scope := sha256.Sum256(appendString(appendString(nil, clusterID), deadLetterTopic))
	return &Hasher{scope: scope[:fingerprintSize], sha: sha256.New()}
}

// Sum returns the event's fingerprint. It omits the timestamp, which can change on replay.
//
// An event with a position is identified by that instead of its LSN, so that polling recognizes
// what a stream has delivered.
func (h *Hasher) Sum(e *Event) Fingerprint { return h.sum(e, e.hasContent()) }

// sumEncoded ignores Origin.Content, as the receipts before format 4 do.
func (h *Hasher) sumEncoded(e *Event) Fingerprint { return h.sum(e, false) }

func (h *Hasher) sum(e *Event, byContent bool) Fingerprint {
	b := append(h.buffer[:0], h.scope...)
	b = binary.AppendUvarint(b, e.Position)
	if e.Position != 0 {
		b = appendString(b, e.Table)
	} else {
		b = binary.AppendUvarint(binary.AppendUvarint(b, e.LSN), e.Row)
	}
	b = append(b, flag(e.Refused)|flag(byContent)<<1)

	rec, value := e.Record, e.Record.Value
	if byContent {
		value = e.Content[:]
	}
	b = binary.AppendVarint(appendString(b, rec.Topic), int64(rec.Partition))
	b = append(appendLength(b, rec.Key), rec.Key...)
	b = appendLength(b, value)
	for i := range rec.Headers {
		if header := &rec.Headers[i]; header.Key != runIDHeader {
			b = append(appendLength(appendString(b, header.Key), header.Value), header.Value...)
		}
	}

	h.sha.Reset()
	h.sha.Write(b)
	h.sha.Write(value)
	h.buffer = h.sha.Sum(b[:0])
	return Fingerprint(h.buffer)
}

func appendString(b []byte, s string) []byte {
	return append(binary.AppendUvarint(b, uint64(len(s))), s...)
}

// appendLength distinguishes null from empty.
func appendLength(b, data []byte) []byte {
	if data == nil {
		return binary.AppendVarint(b, -1)
	}
	return binary.AppendVarint(b, int64(len(data)))
}

func flag(set bool) byte {
	if set {
		return 1
	}
	return 0
}
