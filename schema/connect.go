package schema

import (
	"slices"
)

// Type is a Kafka Connect schema type. The zero Type is that of a null value.
type Type byte

// The types of Connect's data API, and Decimal: a BYTES schema whose value is a
// decimal number until a converter writes it.
const (
	TypeNull Type = iota
	TypeBoolean
	TypeInt8
	TypeInt16
	TypeInt32
	TypeInt64
	TypeFloat32
	TypeFloat64
	TypeString
	TypeBytes
	TypeArray
	TypeMap
	TypeStruct
	TypeDecimal
)

// String returns the name that Connect's JSON form of a schema uses.
func (t Type) String() string {
	return [...]string{"null", "boolean", "int8", "int16", "int32", "int64", "float", "double",
		"string", "bytes", "array", "map", "struct", "bytes"}[t]
}

// Schema is a Kafka Connect schema. It is shared between the values it
// describes and must not be changed once it is in use.
type Schema struct {
	Type       Type
	Optional   bool
	Name       string // the semantic type, such as io.debezium.data.Uuid; "" for none
	Version    int32
	HasVersion bool
	Doc        string
	Params     []Param
	Default    *Value // nil for none

	Keys   *Schema // of a map
	Items  *Schema // an array's elements or a map's values
	Fields []Field // of a struct
}

// Param is a schema parameter, kept in the order in which it is written.
type Param struct{ Key, Value string }

// Field is a member of a struct schema.
type Field struct {
	Name   string
	Schema *Schema
}

// Value is a value of a Schema. What it holds depends on Type:
//
//	Boolean, Int*      Int (0 or 1 for a boolean)
//	Float32, Float64   Float
//	String, Bytes      Bytes
//	Decimal            Bytes, the digits with an optional "-", and Int, the scale
//	Array, Struct      Items: the elements, or one for each field of the schema
//	Map                Items: key, value, key, value ...
//
// A Float64 whose Float is rounded has the exact JSON number in Bytes. A Struct that no schema
// describes has its JSON in Bytes instead of Items; only the JSON converter can write it.
//
// Bytes may alias the row it was read from.
type Value struct {
	Type  Type
	Int   int64
	Float float64
	Bytes []byte
	Items []Value
}

// IsNull reports whether v is null.
func (v *Value) IsNull() bool { return v.Type == TypeNull }

// Names of the semantic types that Debezium and Connect give to columns.
const (
	nameUUID            = "io.debezium.data.Uuid"
	nameJSON            = "io.debezium.data.Json"
	nameEnum            = "io.debezium.data.Enum"
	nameXML             = "io.debezium.data.Xml"
	nameLtree           = "io.debezium.data.Ltree"
	nameTsvector        = "io.debezium.data.Tsvector"
	nameBits            = "io.debezium.data.Bits"
	nameVariableDecimal = "io.debezium.data.VariableScaleDecimal"
	nameDecimal         = "org.apache.kafka.connect.data.Decimal"
	nameConnectDate     = "org.apache.kafka.connect.data.Date"
	nameConnectTime     = "org.apache.kafka.connect.data.Time"
	nameConnectStamp    = "org.apache.kafka.connect.data.Timestamp"
	nameDate            = "io.debezium.time.Date"
	nameTime            = "io.debezium.time.Time"
	nameMicroTime       = "io.debezium.time.MicroTime"
	nameNanoTime        = "io.debezium.time.NanoTime"
	nameZonedTime       = "io.debezium.time.ZonedTime"
	nameZonedTimestamp  = "io.debezium.time.ZonedTimestamp"

	// The three that the event timestamp may have.
	NameTimestamp      = "io.debezium.time.Timestamp"
	NameMicroTimestamp = "io.debezium.time.MicroTimestamp"
	NameNanoTimestamp  = "io.debezium.time.NanoTimestamp"
)

// JSONText is the schema of a nullable json column.
var JSONText = &Schema{Type: TypeString, Optional: true, Name: nameJSON, Version: 1, HasVersion: true}

// Takes reports whether Kafka Connect takes values of schema o for values of s,
// and they mean the same: it looks at the Java class, not at a semantic type's
// name, so that s may take a text for a UUID. A value must not turn into s's
// default, nor may one that can be null meet a schema that requires it.
func (s *Schema) Takes(o *Schema) bool {
	if s == o {
		return true
	}
	if s == nil || o == nil || s.Type != o.Type || isJavaDate(s) != isJavaDate(o) || unprintable(s) != unprintable(o) {
		return false
	}
	if o.Optional && (!s.Optional || (o.Default == nil && s.Default != nil)) {
		return false
	}
	switch s.Type {
	case TypeStruct:
		return s.Equal(o)
	case TypeArray:
		return s.Items.Takes(o.Items)
	case TypeMap:
		return s.Keys.Takes(o.Keys) && s.Items.Takes(o.Items)
	case TypeDecimal:
		return s.Param("scale", "") == o.Param("scale", "")
	}
	return true
}

// Param is the value of a parameter, or otherwise if the schema does not have it.
func (s *Schema) Param(key, otherwise string) string {
	i := slices.IndexFunc(s.Params, func(p Param) bool { return p.Key == key })
	if i < 0 {
		return otherwise
	}
	return s.Params[i].Value
}

// Interner gives equal inferred schemas one address, so that what is derived
// from a schema can be remembered by it. It is not safe for concurrent use.
type Interner struct {
	known map[string]*Schema
	room  []byte

	size       int // bytes of the keys of known
	generation int
}

// maxInterned bounds the memory: a payload with ever new shapes is not worth
// remembering.
const maxInterned = 10_000

// maxInternedBytes bounds the memory where schemas are large. Beyond it, all are forgotten.
const maxInternedBytes = 4 << 20

// Generation changes whenever the Interner forgets its schemas. Caches that are keyed by
// their addresses should then be cleared.
func (in *Interner) Generation() int { return in.generation }

// Intern returns the schema that was first seen equal to s.
func (in *Interner) Intern(s *Schema) *Schema {
	in.room = s.AppendJSON(in.room[:0])
	if old, ok := in.known[string(in.room)]; ok {
		return old
	}
	if in.known == nil || len(in.known) >= maxInterned || in.size > maxInternedBytes {
		in.known, in.size = map[string]*Schema{}, 0
		in.generation++
	}
	in.known[string(in.room)] = s
	in.size += len(in.room)
	return s
}

// AppendJSON appends the schema as JsonConverter writes it. Equal schemas give
// equal text.
func (s *Schema) AppendJSON(dst []byte) []byte { return jsonFormat{}.appendSchema(dst, s, nil) }

// Inferred returns a Codec for a field that is no column of a table: its schema is
// known already, and its value stands in *v when Decode is called. Decode looks at
// the Datum for nothing but null.
func Inferred(name string, s *Schema, v *Value) *Codec {
	column := &Column{Name: name, Type: &TypeInfo{Name: s.Type.String()}}
	return &Codec{Column: column, Schema: s, decode: func(_, buf []byte) (Value, []byte, error) { return *v, buf, nil }}
}
