package schema

import (
	"encoding/base64"
	"errors"
	"fmt"
	"strings"
)

// Converter says how Connect turns keys, values or headers into bytes.
type Converter struct {
	// Name is one of
	//	string     StringConverter
	//	json       JsonConverter
	//	simple     SimpleHeaderConverter
	//	bytearray  Kafka's ByteArrayConverter: bytea columns only
	//	binary     Debezium's BinaryDataConverter: bytea as it is, anything else by Delegate
	//	avro       Confluent's AvroConverter: by Format
	Name string
	// SchemasEnable is JsonConverter's schemas.enable. Connect's default is true.
	SchemasEnable bool
	// DecimalFormat is JsonConverter's decimal.format: BASE64 (default) or NUMERIC.
	DecimalFormat string
	// Delegate is what BinaryDataConverter leaves other types to; nil for nothing.
	Delegate *Converter
	// Format writes what this package has no converter for.
	Format Format
}

// Format is a converter that stands in a package of its own, because its consumers
// need more than the bytes: the schema, which a registry keeps.
type Format interface {
	// Bind prepares for values of a schema. It fails if the format cannot write them.
	Bind(s *Schema) (Writer, error)
}

// Writer writes the values of one schema.
type Writer interface {
	// Append writes a value, which is not null at the top. The first FrameSize bytes
	// are a frame whose id is still to be filled in.
	Append(dst []byte, v Value) ([]byte, error)
	Registered() *Registered
}

// FrameSize is the length of what stands before a value whose schema is registered:
// a zero, and the schema's id in the registry in big-endian order.
const FrameSize = 5

// Registered is a schema that a registry must know before a record goes out whose
// bytes refer to it. One schema has one address, so that its id can be remembered.
type Registered struct {
	Text string // exactly as it is registered
	Name string // of the record at its top, with its namespace; "" if there is none
}

// Validate reports a converter that does not exist or is set up wrongly.
func (c Converter) Validate() error {
	switch c.Name {
	case "string", "simple", "bytearray":
		return nil
	case "json":
		if f := strings.ToUpper(c.DecimalFormat); f != "" && f != "BASE64" && f != "NUMERIC" {
			return fmt.Errorf("decimal.format %q is neither BASE64 nor NUMERIC", c.DecimalFormat)
		}
		return nil
	case "binary":
		if c.Delegate == nil {
			return nil
		}
		if c.Delegate.Name == "binary" || c.Delegate.Name == "bytearray" {
			return fmt.Errorf("converter binary cannot delegate to %s", c.Delegate.Name)
		}
		if c.Delegate.Name == "avro" { // it is not asked about bytea
			return nil
		}
		return c.Delegate.Validate()
	case "avro":
		if c.Format == nil {
			return errors.New("avro as the binary converter's delegate supports only bytea columns; use the avro converter directly for other types")
		}
		return nil
	}
	return fmt.Errorf("converter %q is not one of string, json, simple, bytearray, binary, avro", c.Name)
}

// Encoder writes values with one Converter.
type Encoder struct {
	schema *Schema // what it was bound to
	conv   string
	json   jsonFormat
	// prefix opens the envelope of JSON with schemas: the schema, up to the value.
	prefix []byte
	format Writer // nil for the converters of this package
}

// Bind prepares the converter for a column's or an envelope's schema. It fails
// if the converter cannot write values of that schema as Connect would.
func (c Converter) Bind(s *Schema) (*Encoder, error) {
	if err := c.Validate(); err != nil {
		return nil, err
	}
	e := &Encoder{schema: s, conv: c.Name, json: jsonFormat{
		simple: c.Name == "simple", numericDecimals: c.Name == "simple" || strings.EqualFold(c.DecimalFormat, "NUMERIC"),
	}}
	switch c.Name {
	case "string":
		switch what := unprintable(s); what {
		case "":
		case nameConnectDate, nameConnectTime, nameConnectStamp:
			return nil, fmt.Errorf("the string converter prints %s in the time zone of the machine that Kafka Connect runs on; use another converter or another time.precision.mode", what)
		default:
			return nil, fmt.Errorf("the string converter prints %s differently in each run of Kafka Connect; use another converter", what)
		}
	case "bytearray", "binary":
		switch {
		case s.Type == TypeBytes:
		case c.Name == "binary" && c.Delegate != nil:
			return c.Delegate.Bind(s)
		case c.Name == "binary":
			return nil, errors.New("the binary converter supports bytea only, unless it has a delegate")
		default:
			return nil, errors.New("the bytearray converter supports bytea only")
		}
	case "json":
		if c.SchemasEnable {
			e.prefix = e.json.appendPrefix(nil, s)
		}
	case "avro":
		var err error
		e.format, err = c.Format.Bind(s)
		return e, err
	}
	return e, nil
}

// Registered is the schema that a registry must know before the encoder's bytes go
// out, or nil.
func (e *Encoder) Registered() *Registered {
	if e.format == nil {
		return nil
	}
	return e.format.Registered()
}

// Verbatim reports whether a column whose text is its value may be sent without
// reading it.
func (e *Encoder) Verbatim() bool { return e.conv == "string" || e.conv == "simple" }

// Encode returns the bytes of a value of the schema that the Encoder is bound
// to, nil for null. They stand at the end of buf, which is returned, or alias v.
func (e *Encoder) Encode(v Value, buf []byte) (out, rest []byte, err error) {
	start := len(buf)
	switch {
	case e.format != nil && v.IsNull():
		return nil, buf, nil
	case e.format != nil:
		buf, err = e.format.Append(buf, v)
		return buf[start:], buf, err
	}
	s := e.schema.fitting(&v)
	switch {
	case e.conv != "json":
		return e.encodePlain(s, v, buf)
	case s == e.schema:
		buf = append(buf, e.prefix...)
	case e.prefix != nil:
		buf = e.json.appendPrefix(buf, s)
	}
	if buf, err = e.json.appendValue(buf, s, v); err != nil {
		return nil, buf, err
	}
	if e.prefix != nil {
		buf = append(buf, '}')
	}
	return buf[start:], buf, nil
}

// encodePlain is every converter but JSON. Bytes are sent as they are, also by
// the string converter: Java would print a buffer's position and limit, which no
// consumer can have a use for.
func (e *Encoder) encodePlain(s *Schema, v Value, buf []byte) (out, rest []byte, err error) {
	start := len(buf)
	switch {
	case v.Type == TypeNull:
		return nil, buf, nil
	case v.Type == TypeString:
		return notNil(v.Bytes), buf, nil
	case v.Type == TypeBytes && e.conv != "simple":
		return notNil(v.Bytes), buf, nil
	case v.Type == TypeBytes:
		buf = base64.StdEncoding.AppendEncode(buf, v.Bytes)
	case e.conv == "simple":
		buf, err = e.json.appendValue(buf, s, v)
	default:
		buf = appendString(buf, s, v)
	}
	return notNil(buf[start:]), buf, err
}

// unprintable names what Java's toString has no stable text for: a byte[] shows
// its address, a java.util.Date the time zone of the machine.
func unprintable(s *Schema) string {
	switch {
	case s.Name == nameBits || s.Name == nameVariableDecimal || s.Name == namePoint:
		return s.Name
	case isJavaDate(s):
		return s.Name
	case s.Items != nil:
		return unprintable(s.Items)
	}
	for i := range s.Fields {
		if what := unprintable(s.Fields[i].Schema); what != "" {
			return what
		}
	}
	return ""
}

// notNil keeps a value of no bytes apart from null.
func notNil(b []byte) []byte {
	if b == nil {
		return []byte{}
	}
	return b
}
