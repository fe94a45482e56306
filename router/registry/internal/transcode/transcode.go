// Package transcode rewrites Avro values from one schema to another.
//
// Avro's schema resolution rejects a pair of schemas if any possible value would not
// fit. That is too strict for use.latest.version: every field of an expanded JSON
// payload is nullable, whereas hand-written schemas have required fields. Like
// Confluent's serializer, this package rejects only a value that does not fit.
package transcode

import (
	"bytes"
	"encoding/binary"

	"github.com/twmb/avro"
)

// Transcoder converts values between two schemas. It is safe for concurrent use.
type Transcoder struct{ from, to *node }

// New returns a Transcoder, or nil if both schemas have the same encoding.
func New(from, to *avro.Schema) (*Transcoder, error) {
	if bytes.Equal(from.Canonical(), to.Canonical()) && avro.CheckCompatibility(from, to) == nil {
		return nil, nil
	}
	source, err := definitions{}.compile(from.Root(), "")
	if err != nil {
		return nil, err
	}
	target, err := definitions{}.compile(to.Root(), "")
	if err != nil {
		return nil, err
	}
	return &Transcoder{from: source, to: target}, nil
}

// Append appends the converted value to dst. As in Confluent's wire format, top-level
// bytes have no length prefix. An error names the field but never quotes its value.
// omitted has the path of each non-null field that the target schema lacks.
func (t *Transcoder) Append(dst, data []byte) (_ []byte, omitted []string, err error) {
	v := value{schema: t.from, bytes: data}
	if t.from.kind != kindBytes {
		d := decoder{data: data}
		if v = d.value(t.from); d.err != nil {
			return nil, nil, d.err
		}
	}
	start := len(dst)
	if dst, err = appendValue(dst, t.to, &v); err != nil {
		return nil, nil, err
	}
	if t.to.kind != kindBytes {
		const usualDepth = 8
		return dst, appendOmitted(nil, make([]string, 0, usualDepth), &v), nil
	}
	_, prefix := binary.Varint(dst[start:])
	return append(dst[:start], dst[start+prefix:]...), nil, nil
}
