package verify

import "bytes"

// Envelope is the format of values that are envelopes. An envelope's schema is named after the first
// aggregate type since the sender started, so that name is not compared.
type Envelope int

// The formats.
const (
	NoEnvelope   Envelope = iota
	AvroEnvelope          // the fingerprint of its schema omits the name
	JSONEnvelope          // the value may embed its schema
)

// cutName returns the parts of a value before and after its schema's name.
func (e Envelope) cutName(value []byte) (before, after []byte) {
	if e == JSONEnvelope && bytes.HasPrefix(value, []byte(`{"schema":{`)) {
		return cutJSONSchemaName(value)
	}
	return nil, value
}

// cutJSONSchemaName relies on the layout of Kafka Connect's JsonConverter: the schema precedes the
// payload, and a struct's name follows its fields. Neither pattern can occur within a JSON string.
func cutJSONSchemaName(value []byte) (before, after []byte) {
	const namePrefix = `,"name":"`
	embedded, _, found := bytes.Cut(value, []byte(`},"payload":`))
	start := bytes.LastIndex(embedded, []byte(namePrefix))
	if !found || start < 0 {
		return nil, value
	}
	for i := start + len(namePrefix); i < len(embedded); i++ {
		switch embedded[i] {
		case '\\':
			i++
		case '"':
			return value[:start], value[i:]
		}
	}
	return nil, value
}
