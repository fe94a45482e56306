package verify

import (
	"encoding/json"
	"fmt"
	"hash/maphash"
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
		f.byText[key] = max(firstFingerprint, fingerprint(f.hashSchema(text)))
	}
	return f.byText[key]
}

// hashSchema reads the text once, so that its cost does not depend on how deeply the schema is nested.
func (f fingerprinter) hashSchema(text string) uint64 {
	if json.Valid([]byte(text)) { // which also bounds the depth
		decoder := json.NewDecoder(strings.NewReader(text))
		decoder.UseNumber()
		if sum, err := f.hashValue(decoder, ""); err == nil {
			return sum
		}
	}
	return f.chain(0, []byte(text)) // a Protobuf schema, for example
}

// hashValue reads the value of an attribute, or the whole schema. In an envelope, it omits the names of types: nested
// records inherit their namespace from the envelope, whose name depends on the sender's first event.
func (f fingerprinter) hashValue(decoder *json.Decoder, attribute string) (uint64, error) {
	token, err := decoder.Token()
	if err != nil {
		return 0, err
	}
	switch token {
	case json.Delim('['):
		return f.hashList(decoder, attribute)
	case json.Delim('{'):
		return f.hashObject(decoder, attribute)
	}
	text, isString := token.(string)
	if !isString {
		text = fmt.Sprint(token)
	} else if f.envelope == AvroEnvelope && attribute != "name" {
		text = text[strings.LastIndex(text, ".")+1:]
	}
	return f.chain(0, []byte(text)), nil
}

func (f fingerprinter) hashList(decoder *json.Decoder, attribute string) (sum uint64, err error) {
	for decoder.More() {
		item, err := f.hashValue(decoder, attribute)
		if err != nil {
			return 0, err
		}
		sum = maphash.Comparable(f.seed, [2]uint64{sum, item})
	}
	_, err = decoder.Token() // the closing bracket
	return sum, err
}

// hashObject adds the hashes of the members, so that their order does not matter.
func (f fingerprinter) hashObject(decoder *json.Decoder, attribute string) (sum uint64, err error) {
	for decoder.More() {
		key, err := decoder.Token()
		if err != nil {
			return 0, err
		}
		name := fmt.Sprint(key)
		value, err := f.hashValue(decoder, name)
		if err != nil {
			return 0, err
		}
		if f.envelope != AvroEnvelope || slices.Contains(decodingAttributes, name) || (attribute == "fields" && name == "name") {
			sum += maphash.Comparable(f.seed, [2]uint64{maphash.String(f.seed, name), value})
		}
	}
	_, err = decoder.Token() // the closing brace
	return sum, err
}
