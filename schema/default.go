package schema

import (
	"bytes"
	"crypto/md5"
	"encoding/hex"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5/pgtype"
)

// DefaultText turns a column default, as pg_get_expr(adbin, adrelid) prints it,
// into what Column.Default holds: the value's text or, of a type that is not
// built in, the expression, which Bind reads when the column's Type is known. It
// is nil for no default.
//
// Debezium does not evaluate expressions (PostgresDefaultValueConverter). What
// begins with a function call or is the current time stands for the type's zero,
// such as 1970 or an empty text. The default appears only in schemas, never as a value.
// Of anything else it takes the first literal in quotes, or all of it if there is
// none: CURRENT_USER reads as itself. What the type cannot hold, such as (1 + 1),
// is no default.
func DefaultText(col *Column, expr string) *string {
	if expr == "" || strings.HasPrefix(expr, "NULL::") {
		return nil
	}
	if col.TypeOID >= firstUserOID {
		return &expr
	}
	rules, ok := defaultRules[col.TypeOID]
	if !ok {
		return nil
	}
	text := rules.zero
	if !isGenerated(expr) {
		text = literalText(expr)
	}
	if rules.read != nil {
		text, ok = rules.read(text, col)
	}
	if !ok {
		return nil
	}
	return &text
}

// defaultRule is how Debezium reads the defaults of a type.
type defaultRule struct {
	zero string // what a function call comes to
	// read turns a literal into the type's text output. nil takes it as it is:
	// Bind ignores what the type does not take.
	read func(text string, col *Column) (string, bool)
}

// defaultRules are the types whose defaults Debezium reads.
var defaultRules = map[uint32]defaultRule{
	pgtype.TextOID: {}, pgtype.VarcharOID: {}, pgtype.BPCharOID: {}, pgtype.XMLOID: {},
	pgtype.JSONOID: {zero: "{}"}, pgtype.JSONBOID: {zero: "{}"},
	pgtype.BoolOID: {"f", boolDefault},
	pgtype.Int2OID: {"0", intDefault(16)}, pgtype.Int4OID: {"0", intDefault(32)}, pgtype.Int8OID: {"0", intDefault(64)},
	pgtype.Float4OID: {zero: "0"}, pgtype.Float8OID: {zero: "0"},
	pgtype.NumericOID: {"0.0", numericDefault},
	pgtype.UUIDOID:    {"00000000-0000-0000-0000-000000000000", uuidDefault},
	pgtype.BitOID:     {"00", bitDefault}, pgtype.VarbitOID: {"0", bitDefault},
	pgtype.DateOID: {zero: "1970-01-01"}, pgtype.TimeOID: {zero: "00:00:00"},
	pgtype.TimestampOID: {zero: "1970-01-01"}, pgtype.TimestamptzOID: {"1970-01-01", zonedDefault},
	pgtype.IntervalOID: {zero: "00:00:00"},
}

// functionCall works within one line, as Java's dot does, which knows these ends
// of a line.
var functionCall = regexp.MustCompile(`^\(?[A-Za-z0-9_.]+\([^\n\r\x{85}\x{2028}\x{2029}]*\)`)

// quotedText is a literal. Two quotes in it stand for one.
var quotedText = regexp.MustCompile(`'((?:[^']|'')*)'`)

// isGenerated reports whether Debezium takes an expression for one that makes a
// value of its own for each row.
func isGenerated(expr string) bool {
	switch strings.ToLower(expr) {
	case "current_timestamp", "current_time", "current_date", "localtime", "localtimestamp":
		return true
	}
	return functionCall.MatchString(expr)
}

// literalText is the first literal in quotes, or everything if there is none.
func literalText(expr string) string {
	if m := quotedText.FindStringSubmatch(expr); m != nil {
		return strings.ReplaceAll(m[1], "''", "'")
	}
	return expr
}

// enumDefault is the default of an enum: a constant and nothing else. Debezium
// leaves a doubled quote in it doubled.
func enumDefault(expr string) (text string, ok bool) {
	cast := strings.LastIndex(expr, "::")
	if cast < 2 || expr[0] != '\'' || expr[cast-1] != '\'' {
		return "", false
	}
	return expr[1 : cast-1], true
}

// defaultValue is the text from which Bind makes the default of the column's schema.
func (c *Column) defaultValue() (text string, ok bool) {
	switch {
	case c.Default == nil:
		return "", false
	case c.TypeOID < firstUserOID:
		return *c.Default, true
	case c.Type != nil && c.Type.Kind == 'e':
		return enumDefault(*c.Default)
	}
	return "", false // of a domain or an extension's type Debezium reads none
}

// boolDefault takes everything but the word true for false.
func boolDefault(text string, _ *Column) (string, bool) {
	if strings.EqualFold(text, "true") {
		return "t", true
	}
	return "f", true
}

func intDefault(bits int) func(string, *Column) (string, bool) {
	return func(text string, _ *Column) (string, bool) {
		_, err := strconv.ParseInt(text, 10, bits)
		return text, err == nil
	}
}

// numericDefault brings a number to the column's scale, if that loses nothing.
func numericDefault(text string, col *Column) (string, bool) {
	_, have, ok := appendDigits(nil, []byte(text))
	if !ok || col.TypeMod < 4 {
		return text, ok
	}
	for _, scale := precisionAndScale(col.TypeMod); have > scale; have-- {
		if text[len(text)-1] != '0' {
			return "", false
		}
		text = text[:len(text)-1]
	}
	return strings.TrimSuffix(text, "."), true
}

var uuidForm = regexp.MustCompile(`^[0-9A-Fa-f]{8}(-[0-9A-Fa-f]{4}){3}-[0-9A-Fa-f]{12}$`)

// uuidDefault prints a UUID in small letters, as Java does.
func uuidDefault(text string, _ *Column) (string, bool) {
	return strings.ToLower(text), uuidForm.MatchString(text)
}

// bitDefault reads any sign but 1 as a 0. Of a single bit it makes a boolean: is
// the text a binary number other than 0?
func bitDefault(text string, col *Column) (string, bool) {
	if col.TypeMod == 1 {
		n, err := strconv.ParseInt(text, 2, 32)
		return strconv.Itoa(min(int(n), 1)), err == nil && n >= 0
	}
	bits := []byte(text)
	for i, c := range bits {
		if c != '1' {
			bits[i] = '0'
		}
	}
	return string(bits), true
}

// zonedDefault leaves out infinity, which Debezium cannot read there.
func zonedDefault(text string, _ *Column) (string, bool) {
	return text, !strings.HasSuffix(text, "infinity")
}

// Unavailable returns the text that stands for a value of this column which the
// server did not send, because it is stored apart and an UPDATE left it alone:
// Debezium's unavailable.value.placeholder in the form of the column's type. ok
// is false for a type that Debezium has no such form for.
func (c *Column) Unavailable(placeholder []byte) (text []byte, ok bool) {
	oid := c.base().TypeOID
	if base := c.base(); base.Type != nil && base.Type.Name == "hstore" {
		quoted := appendQuoted(nil, valid(placeholder))
		return append(append(bytes.Clone(quoted), "=>"...), quoted...), true
	}
	switch oid {
	case pgtype.TextOID, pgtype.VarcharOID, pgtype.BPCharOID, pgtype.JSONOID, pgtype.JSONBOID, pgtype.XMLOID, pgtype.TSVectorOID:
		return valid(placeholder), true
	case pgtype.ByteaOID:
		return appendHex(nil, placeholder), true
	}
	if elem, isArray := elementOf(oid); isArray {
		return unavailableArray(elem, placeholder)
	}
	if base := c.base(); oid >= firstUserOID && (base.Type == nil || textual[base.Type.Name]) {
		return valid(placeholder), true
	}
	return nil, false
}

// textual are extensions' types whose text is a string.
var textual = map[string]bool{"citext": true, "ltree": true, "isbn": true}

// unavailableArray is an array of one element, or of the placeholder's bytes if
// the elements are numbers.
func unavailableArray(elem uint32, placeholder []byte) ([]byte, bool) {
	switch elem {
	case pgtype.TextOID, pgtype.VarcharOID, pgtype.BPCharOID, pgtype.JSONOID, pgtype.JSONBOID:
		return append(appendQuoted([]byte{'{'}, valid(placeholder)), '}'), true
	case pgtype.ByteaOID:
		return append(appendQuoted([]byte{'{'}, appendHex(nil, placeholder)), '}'), true
	case pgtype.UUIDOID:
		return fmt.Appendf(nil, "{%s}", uuidOfName(placeholder)), true
	case pgtype.Int4OID, pgtype.Int8OID:
		text := []byte{'{'}
		for i, b := range placeholder {
			if i > 0 {
				text = append(text, ',')
			}
			text = strconv.AppendInt(text, int64(int8(b)), 10) // Java's bytes have a sign
		}
		return append(text, '}'), true
	}
	return nil, false
}

// uuidOfName is Java's UUID.nameUUIDFromBytes: version 3, without a namespace.
func uuidOfName(name []byte) string {
	u := md5.Sum(name)
	u[6] = u[6]&0x0f | 0x30
	u[8] = u[8]&0x3f | 0x80
	return fmt.Sprintf("%x-%x-%x-%x-%x", u[:4], u[4:6], u[6:8], u[8:10], u[10:])
}

func appendHex(dst, b []byte) []byte { return hex.AppendEncode(append(dst, `\x`...), b) }

// valid is what Java's String makes of bytes.
func valid(b []byte) []byte { return bytes.ToValidUTF8(b, []byte("\uFFFD")) }

// base is the column itself, or the type under its domain as a column.
func (c *Column) base() *Column {
	if c.Type != nil && c.Type.Base != nil {
		return c.Type.Base.base()
	}
	return c
}
