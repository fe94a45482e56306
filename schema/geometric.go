package schema

import (
	"bytes"
	"encoding/binary"
	"math"
	"strconv"
)

const namePoint = "io.debezium.data.geometry.Point"

// pointKind is Debezium's struct for the type point.
func pointKind() kind {
	point := named(TypeStruct, namePoint)
	point.Doc = "Geometry (POINT)"
	point.Fields = []Field{
		{Name: "x", Schema: &Schema{Type: TypeFloat64}},
		{Name: "y", Schema: &Schema{Type: TypeFloat64}},
		{Name: "wkb", Schema: &Schema{Type: TypeBytes, Optional: true}},
		{Name: "srid", Schema: &Schema{Type: TypeInt32, Optional: true}},
	}
	return kind{schema: point, decode: decodePoint, noDefault: true}
}

// decodePoint parses (x,y).
func decodePoint(text, buf []byte) (Value, []byte, error) {
	inner, opened := bytes.CutPrefix(text, []byte("("))
	inner, closed := bytes.CutSuffix(inner, []byte(")"))
	left, right, _ := bytes.Cut(inner, []byte(","))
	x, errX := strconv.ParseFloat(string(left), 64)
	y, errY := strconv.ParseFloat(string(right), 64)
	if !opened || !closed || errX != nil || errY != nil {
		return Value{}, buf, errSyntax
	}
	const wkbLittleEndian, wkbPoint = 1, 1
	start := len(buf)
	buf = binary.LittleEndian.AppendUint32(append(buf, wkbLittleEndian), wkbPoint)
	buf = binary.LittleEndian.AppendUint64(buf, javaDoubleBits(x))
	buf = binary.LittleEndian.AppendUint64(buf, javaDoubleBits(y))
	return Value{Type: TypeStruct, Items: []Value{
		{Type: TypeFloat64, Float: x},
		{Type: TypeFloat64, Float: y},
		{Type: TypeBytes, Bytes: buf[start:]},
		{}, // srid is null
	}}, buf, nil
}

// javaDoubleBits is Double.doubleToLongBits, whose NaN differs from Go's.
func javaDoubleBits(f float64) uint64 {
	if math.IsNaN(f) {
		return 0x7FF8000000000000
	}
	return math.Float64bits(f)
}

// shapeKind covers the other geometric types as Debezium 3.6 does: they are unknown types whose numbers the JDBC driver
// reformats. Debezium 3.7 sends structs instead of omitting them, so without IncludeUnknown they are unsupported.
func (o TypeOptions) shapeKind(col *Column) (kind, error) {
	if !o.IncludeUnknown {
		return kind{}, &UnsupportedError{Column: col.Name, Type: col.TypeText()}
	}
	k, err := o.binaryKind(decodeShape)
	k.unknown = true
	return k, err
}

// decodeShape copies the text, with each number formatted as a Java double.
func decodeShape(text, buf []byte) (Value, []byte, error) {
	start := len(buf)
	for len(text) > 0 {
		end := bytes.IndexAny(text, "()[]{}<>,")
		if end < 0 {
			return Value{}, buf[:start], errSyntax
		}
		if end > 0 {
			number, err := strconv.ParseFloat(string(text[:end]), 64)
			if err != nil {
				return Value{}, buf[:start], errSyntax
			}
			buf = appendJavaFloat(buf, number, 64)
		}
		buf, text = append(buf, text[end]), text[end+1:]
	}
	return Value{Type: TypeBytes, Bytes: buf[start:]}, buf, nil
}
