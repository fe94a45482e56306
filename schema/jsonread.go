package schema

import (
	"bytes"
	"encoding/json"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// Limits of the JSON reader that Debezium uses (Jackson's defaults).
const (
	maxJSONDepth  = 1000
	maxJSONNumber = 1000 // characters
)

// parseJSON reads JSON as strictly as Jackson does by default. Text behind the first
// value is ignored, which is Jackson's default, too, unless it may hold further values.
// Objects become maps, and an integer beyond 64 bits is a Decimal without its digits.
func parseJSON(text []byte, b *budget) (v Value, ok bool) {
	r := jsonReader{scanner{text, true}, *b}
	v = r.value(0)
	*b = r.budget
	return v, r.ok && !bytes.ContainsAny(r.text, `{["0123456789`)
}

type jsonReader struct {
	scanner
	budget budget
}

func (r *jsonReader) space() {
	for len(r.text) > 0 && (r.text[0] == ' ' || r.text[0] == '\n' || r.text[0] == '\t' || r.text[0] == '\r') {
		r.text = r.text[1:]
	}
}

func (r *jsonReader) value(depth int) Value {
	r.space()
	switch {
	case depth > maxJSONDepth || !r.budget.spendValues(1):
		r.ok = false
		return Value{}
	case r.skip('{'):
		return r.object(depth + 1)
	case r.skip('['):
		return r.array(depth + 1)
	case r.skip('"'):
		return Value{Type: TypeString, Bytes: r.string()}
	case r.word("true"):
		return Value{Type: TypeBoolean, Int: 1}
	case r.word("false"):
		return Value{Type: TypeBoolean}
	case r.word("null"):
		return Value{}
	}
	return r.number()
}

func (r *jsonReader) word(w string) bool {
	if len(r.text) < len(w) || string(r.text[:len(w)]) != w {
		return false
	}
	r.text = r.text[len(w):]
	return true
}

func (r *jsonReader) array(depth int) Value {
	v := Value{Type: TypeArray}
	if r.space(); r.skip(']') {
		return v
	}
	for r.ok {
		v.Items = append(v.Items, r.value(depth))
		if r.space(); r.skip(']') {
			break
		}
		r.want(',')
	}
	return v
}

// object keeps a name's first place and its last value.
func (r *jsonReader) object(depth int) Value {
	v := Value{Type: TypeMap}
	if r.space(); r.skip('}') {
		return v
	}
	var members memberIndex
	for r.ok {
		r.budget.spendValues(1) // the key; reading the value checks the budget
		r.space()
		r.want('"')
		name := r.string()
		r.space()
		r.want(':')
		item := r.value(depth)
		if old := members.find(v.Items, string(name)); old != nil {
			*old = item
		} else {
			v.Items = append(v.Items, Value{Type: TypeString, Bytes: name}, item)
		}
		if r.space(); r.skip('}') {
			break
		}
		r.want(',')
	}
	return v
}

func (r *jsonReader) number() Value {
	end := 0
	for end < len(r.text) && strings.IndexByte("0123456789+-.eE", r.text[end]) >= 0 {
		end++
	}
	text := r.text[:end]
	r.text = r.text[end:]
	if len(text) > maxJSONNumber || !json.Valid(text) {
		r.ok = false
		return Value{}
	}
	if n, ok := parseInt(text); ok && n == int64(int32(n)) {
		return Value{Type: TypeInt32, Int: n}
	} else if ok {
		return Value{Type: TypeInt64, Int: n}
	}
	if !strings.ContainsAny(string(text), ".eE") {
		return Value{Type: TypeDecimal}
	}
	return floatValue(text)
}

// string reads on behind the first quote. Without escapes the result aliases the text.
func (r *jsonReader) string() []byte {
	for i, c := range r.text {
		if c >= 0x20 && c != '"' && c != '\\' {
			continue
		}
		out := r.text[:i:i]
		r.text = r.text[i:]
		if r.skip('"') {
			return out
		}
		return r.escaped(out)
	}
	r.ok = false
	return nil
}

// escaped reads on from the first escape.
func (r *jsonReader) escaped(out []byte) []byte {
	for r.ok && len(r.text) > 0 {
		c := r.text[0]
		r.text = r.text[1:]
		switch {
		case c == '"':
			return out
		case c == '\\':
			out = r.escape(out)
		case c < 0x20:
			r.ok = false
		default:
			out = append(out, c)
		}
	}
	r.ok = false
	return out
}

// escape appends what follows a backslash stands for. Half of a surrogate pair, which
// Java's strings can hold, is kept as its three bytes.
func (r *jsonReader) escape(out []byte) []byte {
	const letters, meanings = `"\/bfnrt`, "\"\\/\b\f\n\r\t"
	if len(r.text) > 0 {
		if i := strings.IndexByte(letters, r.text[0]); i >= 0 {
			r.text = r.text[1:]
			return append(out, meanings[i])
		}
	}
	u := r.unit()
	if !r.ok || !utf16.IsSurrogate(u) {
		return utf8.AppendRune(out, u)
	}
	rest := r.text
	if r.skip('\\') {
		if whole := utf16.DecodeRune(u, r.unit()); whole != utf8.RuneError {
			return utf8.AppendRune(out, whole)
		}
	}
	r.text, r.ok = rest, true // what follows is no other half
	return append(out, 0xE0|byte(u>>12), 0x80|byte(u>>6&0x3F), 0x80|byte(u&0x3F))
}

// unit reads a UTF-16 unit: uXXXX.
func (r *jsonReader) unit() rune {
	r.want('u')
	if len(r.text) < 4 {
		r.ok = false
		return 0
	}
	n, err := strconv.ParseUint(string(r.text[:4]), 16, 16)
	r.text, r.ok = r.text[4:], r.ok && err == nil
	return rune(n)
}
