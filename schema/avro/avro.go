// Package avro writes keys and values as Confluent's AvroConverter does: the schema's
// text as it must be registered, and the bytes. It does no I/O; the registry's client
// fills the schema's id into the frame.
//
// It is not meant for applications, which embed the relay with package outboxrelay. Its names
// can change in any release.
package avro

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"

	"github.com/outbox-relay/outbox-relay/schema"
)

// Format is an AvroConverter with the options that change its schemas.
type Format struct {
	MetaData          bool // connect.meta.data: keep what only Connect knows; true by default
	ScrubInvalidNames bool // scrub.invalid.names
}

// Bind implements schema.Format.
func (f Format) Bind(s *schema.Schema) (schema.Writer, error) {
	w := &writer{schema: s}
	t := text{Format: f}
	if err := t.add(s, ""); err != nil {
		return nil, err
	}
	w.registered.Text = string(t.dst)
	if s.Type == schema.TypeStruct && !s.Optional {
		w.registered.Name = t.fullName(s)
	}
	w.bare = w.registered.Text == `"bytes"`
	return w, nil
}

// writer writes the values of one schema.
type writer struct {
	schema     *schema.Schema
	registered schema.Registered
	bare       bool // Confluent's serializer writes bytes that no union is around without their length
}

// Registered implements schema.Writer.
func (w *writer) Registered() *schema.Registered { return &w.registered }

// Append implements schema.Writer.
func (w *writer) Append(dst []byte, v schema.Value) ([]byte, error) {
	dst = append(dst, make([]byte, schema.FrameSize)...)
	if w.bare {
		return append(dst, v.Bytes...), nil
	}
	return appendValue(dst, w.schema, &v)
}

var (
	errNull       = errors.New("a required value is null")
	errDimensions = errors.New("the array has several dimensions, but its Avro schema has one")
)

// appendValue writes a value, after its place in the union if there is one. What is
// first in a union is what its default is.
func appendValue(dst []byte, s *schema.Schema, v *schema.Value) ([]byte, error) {
	null, value := byte(0), byte(2)
	if s.Default != nil {
		null, value = value, null
	}
	switch {
	case v.IsNull() && !s.Optional:
		return dst, errNull
	case v.IsNull():
		return append(dst, null), nil
	case v.Type == schema.TypeArray && s.Type != schema.TypeArray:
		return dst, errDimensions
	case s.Optional:
		dst = append(dst, value)
	}
	switch v.Type {
	case schema.TypeString, schema.TypeBytes:
		dst = binary.AppendVarint(dst, int64(len(v.Bytes)))
		return append(dst, v.Bytes...), nil
	case schema.TypeBoolean:
		return append(dst, byte(v.Int)), nil
	case schema.TypeFloat32:
		return binary.LittleEndian.AppendUint32(dst, floatBits(v.Float)), nil
	case schema.TypeFloat64:
		return binary.LittleEndian.AppendUint64(dst, doubleBits(v.Float)), nil
	case schema.TypeDecimal:
		var room [24]byte
		unscaled := schema.AppendUnscaled(room[:0], v.Bytes)
		return append(binary.AppendVarint(dst, int64(len(unscaled))), unscaled...), nil
	case schema.TypeArray, schema.TypeMap:
		return appendBlock(dst, s, v)
	case schema.TypeStruct:
		return appendRecord(dst, s, v)
	default:
		return binary.AppendVarint(dst, v.Int), nil
	}
}

func appendRecord(dst []byte, s *schema.Schema, v *schema.Value) ([]byte, error) {
	var err error
	for i := range s.Fields {
		if dst, err = appendValue(dst, s.Fields[i].Schema, &v.Items[i]); err != nil {
			return dst, fmt.Errorf("field %q: %w", s.Fields[i].Name, err)
		}
	}
	return dst, nil
}

// appendBlock writes an array's elements, or a map's keys and values, as Java does: all
// in one block, which none are in if there are none.
func appendBlock(dst []byte, s *schema.Schema, v *schema.Value) ([]byte, error) {
	kinds := []*schema.Schema{s.Items}
	if v.Type == schema.TypeMap {
		kinds = []*schema.Schema{s.Keys, s.Items}
	}
	if len(v.Items) == 0 {
		return append(dst, 0), nil
	}
	dst = binary.AppendVarint(dst, int64(len(v.Items)/len(kinds)))
	var err error
	for i := range v.Items {
		if dst, err = appendValue(dst, kinds[i%len(kinds)], &v.Items[i]); err != nil {
			return dst, fmt.Errorf("element %d: %w", i/len(kinds), err)
		}
	}
	return append(dst, 0), nil
}

// doubleBits is Java's doubleToLongBits: its NaN is not Go's.
func doubleBits(f float64) uint64 {
	if math.IsNaN(f) {
		return 0x7ff8 << 48
	}
	return math.Float64bits(f)
}

func floatBits(f float64) uint32 {
	if math.IsNaN(f) {
		return 0x7fc0 << 16
	}
	return math.Float32bits(float32(f))
}
