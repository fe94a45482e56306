package receipt

import (
	"encoding/binary"
	"hash/fnv"
	"slices"
)

// Reopening records that an event was sent although newer events of its key may be in Kafka already.
// Earlier receipts no longer suppress those. It is committed with the event, so that a successor
// completes the repair.
type Reopening struct {
	key       uint64 // see orderKey and everyKey
	position  uint64 // of the event
	polledToo bool   // otherwise only streamed events are sent again
}

// Reopenings are stored in a record of their own, since format 4: a kind byte in
// place of the version, and for each the big-endian key and position, and a flag.
const (
	reopeningsKind = 'R'
	reopeningSize  = 8 + 8 + 1
)

// EncodeReopenings returns the values of records of at most size bytes. They must precede the
// receipts of their transaction. Nil elements are left out.
func EncodeReopenings(sparse []*Reopening, size int) (values [][]byte) {
	var all []*Reopening
	for _, o := range sparse {
		if o != nil {
			all = append(all, o)
		}
	}
	for part := range slices.Chunk(all, max(1, Capacity(size)*fingerprintSize/reopeningSize)) {
		value := []byte{reopeningsKind}
		for _, o := range part {
			value = append(binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(value, o.key), o.position), flag(o.polledToo))
		}
		values = append(values, value)
	}
	return values
}

// decodeReopenings returns nil for any other record.
func decodeReopenings(value []byte) (all []Reopening) {
	if len(value)%reopeningSize != 1 || value[0] != reopeningsKind {
		return nil
	}
	for b := range slices.Chunk(value[1:], reopeningSize) {
		all = append(all, Reopening{key: binary.BigEndian.Uint64(b), position: binary.BigEndian.Uint64(b[8:]), polledToo: b[16] != 0})
	}
	return all
}

func (e *Event) reopening(polledToo bool) Reopening {
	return Reopening{key: e.orderKey(), position: e.Position, polledToo: polledToo}
}

// everyKey stands for all keys of a polled row's table.
func (p Place) everyKey() uint64 { return p.Row }

// orderKey is the same for the polled events of one table, topic and key. A collision costs a duplicate.
func (e *Event) orderKey() uint64 {
	h := fnv.New64a()
	h.Write([]byte(e.Record.Topic))
	h.Write([]byte{0})
	h.Write(e.Record.Key)
	return h.Sum64() ^ e.Row
}
