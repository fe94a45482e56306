package verify

import (
	"bytes"
	"fmt"
	"hash/maphash"
	"maps"
	"slices"
	"strings"

	"github.com/outbox-relay/outbox-relay/router"
)

// ResentHeader marks the records that -resend writes.
const ResentHeader = "__outbox_relay.resent"

// volatileHeader reports whether a header depends on the process that sent the record, not only on the row.
func volatileHeader(name string) bool {
	switch name {
	case ResentHeader, "__debezium.oldkey", "traceparent", "tracestate", "baggage":
		return true
	}
	return strings.HasPrefix(name, contextHeaderPrefix)
}

// hasher has a random seed, so a collision does not recur in the next audit.
type hasher struct {
	seed     maphash.Seed
	envelope Envelope
}

func newHasher(envelope Envelope) hasher {
	return hasher{seed: maphash.MakeSeed(), envelope: envelope}
}

// chain extends a hash by one field. Null differs from empty.
func (h hasher) chain(sum uint64, field []byte) uint64 {
	pair := [2]uint64{sum}
	if field != nil {
		pair[1] = maphash.Bytes(h.seed, field) | 1
	}
	return maphash.Comparable(h.seed, pair)
}

// id ignores JSON quotes and the JSON converter's schema, so that another header converter makes events different rather
// than missing. Also, the dead letter of an unroutable row has the bare id, and must match the row once that is corrected.
func (h hasher) id(header []byte) uint64 {
	if bytes.HasPrefix(header, []byte(`{"schema":`)) {
		if _, payload, found := bytes.Cut(header, []byte(`,"payload":`)); found {
			header = bytes.TrimSuffix(payload, []byte("}"))
		}
	}
	return maphash.Bytes(h.seed, bytes.Trim(header, `"`))
}

func (h hasher) topic(name string) uint64 { return maphash.String(h.seed, name) | 1 }

func (h hasher) key(t *topic, key []byte) uint64 { return h.chain(uint64(t.anyPartition), key) }

func (h hasher) value(value []byte) uint64 {
	before, after := h.envelope.cutName(value)
	return h.chain(maphash.Bytes(h.seed, before), after)
}

// digest has a hash for each part of a record, by the part's name in the report.
type digest map[string]uint64

func (h hasher) digest(rec *router.Record) digest {
	d := digest{"key": h.chain(0, rec.Key), "value": h.value(rec.Value)}
	for _, header := range rec.Headers {
		if !volatileHeader(header.Key) {
			part := fmt.Sprintf("header %q", header.Key)
			d[part] = h.chain(d[part], header.Value)
		}
	}
	return d
}

// differingParts compares two records whose content hashes differ.
func differingParts(row, kafka digest) []string {
	var parts []string
	for _, part := range slices.Sorted(maps.Keys(row)) {
		if sum, ok := kafka[part]; !ok {
			parts = append(parts, part+" (not in Kafka)")
		} else if sum != row[part] {
			parts = append(parts, part)
		}
	}
	for _, part := range slices.Sorted(maps.Keys(kafka)) {
		if _, ok := row[part]; !ok {
			parts = append(parts, part+" (only in Kafka)")
		}
	}
	if len(parts) == 0 {
		return []string{"header order"}
	}
	return parts
}
