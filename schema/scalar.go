package schema

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"math"
	"strconv"
	"time"
)

// errSyntax says that a value is not in the type's own text form. The value
// itself stays out of the message: it may be anybody's data.
var errSyntax = errors.New("the value is not in PostgreSQL's text output format")

func decodeString(text, buf []byte) (Value, []byte, error) {
	return Value{Type: TypeString, Bytes: text}, buf, nil
}

func decodeBool(text, buf []byte) (Value, []byte, error) {
	if len(text) == 1 && (text[0] == 't' || text[0] == 'f') {
		v := Value{Type: TypeBoolean}
		if text[0] == 't' {
			v.Int = 1
		}
		return v, buf, nil
	}
	return Value{}, buf, errSyntax
}

func decodeInt(t Type) decodeFunc {
	return func(text, buf []byte) (Value, []byte, error) {
		n, ok := parseInt(text)
		if !ok {
			return Value{}, buf, errSyntax
		}
		return Value{Type: t, Int: n}, buf, nil
	}
}

// parseInt reads a decimal int64 without the string that strconv wants.
func parseInt(text []byte) (int64, bool) {
	digits := text
	neg := len(text) > 0 && text[0] == '-'
	if neg {
		digits = text[1:]
	}
	if len(digits) == 0 || len(digits) > 19 {
		return 0, false
	}
	var n uint64
	for _, c := range digits {
		if c < '0' || c > '9' {
			return 0, false
		}
		n = n*10 + uint64(c-'0') // 19 digits fit in 64 bits
	}
	if neg {
		return -int64(n), n <= 1<<63
	}
	return int64(n), n < 1<<63
}

func decodeFloat64(text, buf []byte) (Value, []byte, error) {
	return decodeFloat(TypeFloat64, 64, text, buf)
}

func decodeFloat32(text, buf []byte) (Value, []byte, error) {
	return decodeFloat(TypeFloat32, 32, text, buf)
}

// decodeFloat also takes PostgreSQL's Infinity, -Infinity and NaN, which are
// strconv's as well.
func decodeFloat(t Type, bits int, text, buf []byte) (Value, []byte, error) {
	f, err := strconv.ParseFloat(string(text), bits)
	if err != nil && !math.IsInf(f, 0) {
		return Value{}, buf, errSyntax
	}
	return Value{Type: t, Float: f}, buf, nil
}

// appendJavaFloat writes f as Double.toString (bits 64) or Float.toString (32)
// of Java 19 and later do: the shortest digits that read back as f, but at least
// two; plain from 0.001 up to 10,000,000, else with an exponent.
func appendJavaFloat(dst []byte, f float64, bits int) []byte {
	switch {
	case math.IsNaN(f):
		return append(dst, "NaN"...)
	case math.IsInf(f, 1):
		return append(dst, "Infinity"...)
	case math.IsInf(f, -1):
		return append(dst, "-Infinity"...)
	}
	if math.Signbit(f) {
		dst = append(dst, '-')
		f = -f
	}
	if f == 0 {
		return append(dst, "0.0"...)
	}
	var room [32]byte
	digits, exp := shortestDigits(room[:0], f, bits)
	return appendJavaDigits(dst, digits, exp)
}

// shortestDigits returns the digits d1 d2 d3 ... and the exponent of d1.
func shortestDigits(room []byte, f float64, bits int) (digits []byte, exp int) {
	e := strconv.AppendFloat(room, f, 'e', -1, bits)
	if e[1] == 'e' {
		// Where one digit would do, Java chooses the nearest number of two: the
		// smallest double is 4.9E-324, not 5.0E-324.
		e = strconv.AppendFloat(room, f, 'e', 1, bits)
	}
	mark := 1
	for e[mark] != 'e' {
		mark++
	}
	exp, _ = strconv.Atoi(string(e[mark+1:]))
	digits = append(e[:1], e[2:mark]...) // the point goes
	for len(digits) > 1 && digits[len(digits)-1] == '0' {
		digits = digits[:len(digits)-1]
	}
	return digits, exp
}

func appendJavaDigits(dst, digits []byte, exp int) []byte {
	plain := exp >= -3 && exp < 7
	least := 2 // digits, so that one stands behind the point
	if plain {
		least = max(exp+2, 1)
	}
	digits = appendZeros(digits, least-len(digits))
	if plain {
		return appendPlain(dst, digits, len(digits)-1-exp)
	}
	dst = append(append(dst, digits[0], '.'), digits[1:]...)
	return strconv.AppendInt(append(dst, 'E'), int64(exp), 10)
}

// AppendScalar appends the string form of a value that is neither bytes nor a
// collection, as Java's toString has it.
func AppendScalar(dst []byte, v Value) []byte {
	switch v.Type {
	case TypeBoolean:
		return strconv.AppendBool(dst, v.Int != 0)
	case TypeFloat32:
		return appendJavaFloat(dst, v.Float, 32)
	case TypeFloat64:
		if v.Bytes != nil {
			return append(dst, v.Bytes...)
		}
		return appendJavaFloat(dst, v.Float, 64)
	case TypeString:
		return append(dst, v.Bytes...)
	case TypeDecimal:
		return appendBigDecimal(dst, v.Bytes, int(v.Int))
	case TypeNull:
		return append(dst, "null"...)
	default:
		return strconv.AppendInt(dst, v.Int, 10)
	}
}

// appendString appends what StringConverter writes of a collection or a number:
// Java's toString.
func appendString(dst []byte, s *Schema, v Value) []byte {
	switch v.Type {
	case TypeBytes:
		// A ByteBuffer tells its position and limit in place of its content.
		n := int64(len(v.Bytes))
		dst = strconv.AppendInt(append(dst, "java.nio.HeapByteBuffer[pos=0 lim="...), n, 10)
		dst = strconv.AppendInt(append(dst, " cap="...), n, 10)
		return append(dst, ']')
	case TypeArray:
		dst = append(dst, '[')
		for i := range v.Items {
			if i > 0 {
				dst = append(dst, ", "...)
			}
			dst = appendString(dst, s.Items, v.Items[i])
		}
		return append(dst, ']')
	case TypeMap:
		dst = append(dst, '{')
		for i := 0; i+1 < len(v.Items); i += 2 {
			if i > 0 {
				dst = append(dst, ", "...)
			}
			dst = append(appendString(dst, s.Keys, v.Items[i]), '=')
			dst = appendString(dst, s.Items, v.Items[i+1])
		}
		return append(dst, '}')
	case TypeStruct:
		return appendStructString(dst, s, v)
	default:
		return AppendScalar(dst, v)
	}
}

// appendStructString writes Struct{a=1,b=x}; fields that are null are left out.
func appendStructString(dst []byte, s *Schema, v Value) []byte {
	dst = append(dst, "Struct{"...)
	first := true
	for i := range s.Fields {
		if v.Items[i].IsNull() {
			continue
		}
		if !first {
			dst = append(dst, ',')
		}
		first = false
		dst = append(append(dst, s.Fields[i].Name...), '=')
		dst = appendString(dst, s.Fields[i].Schema, v.Items[i])
	}
	return append(dst, '}')
}

// appendQuoted quotes a string as Connect's Values does: only the quote and the
// backslash are escaped, control characters are not.
func appendQuoted(dst, text []byte) []byte {
	dst = append(dst, '"')
	for _, c := range text {
		if c == '"' || c == '\\' {
			dst = append(dst, '\\')
		}
		dst = append(dst, c)
	}
	return append(dst, '"')
}

// isJavaDate tells whether a value of s is a java.util.Date in Connect.
func isJavaDate(s *Schema) bool {
	if s == nil {
		return false
	}
	return s.Name == nameConnectDate || s.Name == nameConnectTime || s.Name == nameConnectStamp
}

// appendJavaDate writes a date as Connect's Values does: a moment before the end
// of 1970-01-01, also any before 1970, as its time of day; a whole day as a date.
// It is SimpleDateFormat that writes: years have no sign.
func appendJavaDate(dst []byte, s *Schema, n int64) []byte {
	const day = 86_400_000
	if s.Name == nameConnectDate {
		n *= day
	}
	layout := layoutDate + "T15:04:05.000Z"
	switch {
	case n < day:
		layout = "15:04:05.000Z"
	case n%day == 0:
		layout = layoutDate
	}
	return time.UnixMilli(n).UTC().AppendFormat(dst, layout)
}

// bytesKind is bytea.
func (o TypeOptions) bytesKind() (kind, error) { return o.binaryKind(decodeBytea) }

// binaryKind is bytes, as decode reads them, under binary.handling.mode.
func (o TypeOptions) binaryKind(decode decodeFunc) (kind, error) {
	k := kind{schema: Schema{Type: TypeString}, noDefault: true}
	switch o.BinaryHandling {
	case "", "bytes":
		k.schema.Type = TypeBytes
		k.decode = decode
	case "base64":
		k.decode = encoded(decode, base64.StdEncoding.AppendEncode)
	case "base64-url-safe":
		k.decode = encoded(decode, base64.URLEncoding.AppendEncode)
	case "hex":
		k.decode = encoded(decode, hex.AppendEncode)
	default:
		return kind{}, noChoice("binary.handling.mode", o.BinaryHandling)
	}
	return k, nil
}

// decodeBytea reads the hexadecimal form, which the relay's sessions ask for.
func decodeBytea(text, buf []byte) (Value, []byte, error) {
	start := len(buf)
	digits, ok := bytes.CutPrefix(text, []byte(`\x`))
	buf, err := hex.AppendDecode(buf, digits)
	if !ok || err != nil {
		return Value{}, buf[:start], errSyntax
	}
	return Value{Type: TypeBytes, Bytes: notNil(buf[start:])}, buf, nil
}

// encoded makes a string of the bytes that decode reads.
func encoded(decode decodeFunc, encode func(dst, src []byte) []byte) decodeFunc {
	return func(text, buf []byte) (Value, []byte, error) {
		raw, buf, err := decode(text, buf)
		if err != nil {
			return Value{}, buf, err
		}
		start := len(buf)
		buf = encode(buf, raw.Bytes)
		return Value{Type: TypeString, Bytes: buf[start:]}, buf, nil
	}
}

// decodeUnknown sends the text itself as bytes.
func decodeUnknown(text, buf []byte) (Value, []byte, error) {
	return Value{Type: TypeBytes, Bytes: text}, buf, nil
}

// bitsKind is bit(n) or varbit(n) as bytes.
func bitsKind(typmod int32) kind {
	length := int64(1<<31 - 1) // varbit without a length
	if typmod > 0 {
		length = int64(typmod)
	}
	s := named(TypeBytes, nameBits)
	s.Params = []Param{{"length", strconv.FormatInt(length, 10)}}
	return kind{schema: s, decode: decodeBits}
}

func decodeBit(text, buf []byte) (Value, []byte, error) {
	if len(text) != 1 || text[0] != '0' && text[0] != '1' {
		return Value{}, buf, errSyntax
	}
	return Value{Type: TypeBoolean, Int: int64(text[0] - '0')}, buf, nil
}

// decodeBits packs the bits with the last one lowest, the lowest byte first, and
// without the bytes of zeros that would end them.
func decodeBits(text, buf []byte) (Value, []byte, error) {
	start, used := len(buf), 0
	for i := len(text) - 1; i >= 0; i-- {
		if text[i] != '0' && text[i] != '1' {
			return Value{}, buf[:start], errSyntax
		}
		at := len(text) - 1 - i
		if at%8 == 0 {
			buf = append(buf, 0)
		}
		if text[i] == '1' {
			buf[len(buf)-1] |= 1 << (at % 8)
			used = at/8 + 1
		}
	}
	buf = buf[:start+used]
	return Value{Type: TypeBytes, Bytes: notNil(buf[start:])}, buf, nil
}
