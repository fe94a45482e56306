package verify

import (
	"encoding/json"
	"hash/maphash"
	"maps"
	"slices"
	"strings"
)

// fingerprint is a hash of an Avro schema that ignores its formatting. It has the size of a schema id.
type fingerprint uint32

const (
	lostSchema   fingerprint = iota // the registry has no schema with the id
	deniedSchema                    // the relay may not read it
	firstFingerprint
)

// decodingAttributes are those that decide which values a consumer reads, besides the names of fields.
var decodingAttributes = []string{"type", "fields", "items", "values", "symbols", "size", "logicalType", "scale"}

// fingerprinter caches fingerprints, because many rows share a schema.
type fingerprinter struct {
	hasher
	byText map[uint64]fingerprint
}

func newFingerprinter(envelope Envelope) fingerprinter {
	return fingerprinter{hasher: newHasher(envelope), byText: map[uint64]fingerprint{}}
}

func (f fingerprinter) of(text string) fingerprint {
	key := maphash.String(f.seed, text)
	if _, known := f.byText[key]; !known {
		f.byText[key] = max(firstFingerprint, fingerprint(f.hash(json.RawMessage(text), "")))
	}
	return f.byText[key]
}

// hash takes the value of an attribute, or the whole schema. In an envelope, it omits the names of types: nested
// records inherit their namespace from the envelope, whose name depends on the sender's first event.
func (f fingerprinter) hash(value json.RawMessage, attribute string) (sum uint64) {
	var text string
	var list []json.RawMessage
	var object map[string]json.RawMessage
	ignoreNames := f.envelope == AvroEnvelope
	switch {
	case json.Unmarshal(value, &text) == nil:
		if ignoreNames && attribute != "name" {
			text = text[strings.LastIndex(text, ".")+1:]
		}
		return f.chain(0, []byte(text))
	case json.Unmarshal(value, &list) == nil:
		for _, item := range list {
			sum = maphash.Comparable(f.seed, [2]uint64{sum, f.hash(item, attribute)})
		}
	case json.Unmarshal(value, &object) == nil:
		for _, name := range slices.Sorted(maps.Keys(object)) {
			if !ignoreNames || slices.Contains(decodingAttributes, name) || (attribute == "fields" && name == "name") {
				sum = f.chain(sum^f.hash(object[name], name), []byte(name))
			}
		}
	default:
		return f.chain(0, value)
	}
	return sum
}
