package avro

import (
	"fmt"
	"strconv"
	"strings"
	"unicode"

	"github.com/outbox-relay/outbox-relay/schema"
)

// text is a schema being written. The order of its attributes and each character
// count: a registry knows a schema by its text, and would give another one another id.
type text struct {
	Format
	dst      []byte
	records  map[string]*schema.Schema // that are written, by their full names
	nameless map[string]int            // numbers of the records without a name, by their Connect JSON
}

// types are Avro's words for Connect's types.
var types = map[schema.Type]string{
	schema.TypeBoolean: "boolean", schema.TypeString: "string", schema.TypeBytes: "bytes", schema.TypeDecimal: "bytes",
	schema.TypeInt8: "int", schema.TypeInt16: "int", schema.TypeInt32: "int", schema.TypeInt64: "long",
	schema.TypeFloat32: "float", schema.TypeFloat64: "double",
	schema.TypeArray: "array", schema.TypeMap: "map", schema.TypeStruct: "record",
}

// logicalTypes are the names of Connect's that Avro has types for, too.
var logicalTypes = map[string]string{
	"org.apache.kafka.connect.data.Decimal":   "decimal",
	"org.apache.kafka.connect.data.Date":      "date",
	"org.apache.kafka.connect.data.Time":      "time-millis",
	"org.apache.kafka.connect.data.Timestamp": "timestamp-millis",
}

// add writes a schema within a namespace, as a union if its values may be null: the
// default's type must come first.
func (t *text) add(s *schema.Schema, space string) error {
	if !s.Optional {
		return t.kind(s, space)
	}
	if s.Default == nil {
		t.dst = append(t.dst, `["null",`...)
	} else {
		t.dst = append(t.dst, '[')
	}
	if err := t.kind(s, space); err != nil {
		return err
	}
	if s.Default != nil {
		t.dst = append(t.dst, `,"null"`...)
	}
	t.dst = append(t.dst, ']')
	return nil
}

// kind writes a schema without its union. One without attributes is a bare word.
func (t *text) kind(s *schema.Schema, space string) error {
	start := len(t.dst)
	t.dst = append(t.dst, `{"type":`...)
	word := len(t.dst)
	t.dst = append(append(append(t.dst, '"'), types[s.Type]...), '"')
	bare := len(t.dst)
	var err error
	switch s.Type {
	case schema.TypeArray:
		t.dst = append(t.dst, `,"items":`...)
		err = t.add(s.Items, space)
	case schema.TypeMap:
		t.dst = append(t.dst, `,"values":`...)
		err = t.add(s.Items, space)
	case schema.TypeStruct:
		name := t.fullName(s)
		if old := t.records[name]; old != nil {
			t.dst = t.dst[:start]
			return t.refer(name, space, old, s)
		}
		err = t.record(s, name, space)
	case schema.TypeDecimal:
		t.decimal(s)
	}
	if err != nil {
		return err
	}
	t.attributes(s)
	if len(t.dst) == bare {
		t.dst = append(t.dst[:start], t.dst[word:]...)
		return nil
	}
	t.dst = append(t.dst, '}')
	return nil
}

// record writes a record's name and its fields.
func (t *text) record(s *schema.Schema, full, space string) error {
	own, name := split(full)
	if err := checkName(name); err != nil {
		return err
	}
	if err := t.checkDistinct(s.Fields); err != nil {
		return err
	}
	if t.records == nil {
		t.records = map[string]*schema.Schema{}
	}
	t.records[full] = s
	t.member("name", name)
	if own != space {
		t.member("namespace", own)
	}
	t.dst = append(t.dst, `,"fields":[`...)
	for i := range s.Fields {
		if i > 0 {
			t.dst = append(t.dst, ',')
		}
		if err := t.field(&s.Fields[i], own); err != nil {
			return err
		}
	}
	t.dst = append(t.dst, ']')
	return nil
}

// checkDistinct rejects fields that scrubbing gives one name. A reader would see only one of their values.
func (t *text) checkDistinct(fields []schema.Field) error {
	if !t.ScrubInvalidNames {
		return nil
	}
	originals := make(map[string]string, len(fields))
	for _, f := range fields {
		name := scrub(f.Name)
		if other, taken := originals[name]; taken {
			return fmt.Errorf("scrub.invalid.names gives the fields %q and %q the same name", other, f.Name)
		}
		originals[name] = f.Name
	}
	return nil
}

func (t *text) field(f *schema.Field, space string) error {
	name := t.fieldName(f.Name)
	if err := checkName(name); err != nil {
		return err
	}
	t.dst = schema.AppendCharacters(append(t.dst, `{"name":`...), []byte(name))
	t.dst = append(t.dst, `,"type":`...)
	if err := t.add(f.Schema, space); err != nil {
		return fmt.Errorf("field %q: %w", f.Name, err)
	}
	switch {
	case f.Schema.Default != nil:
		t.defaultValue(`,"default":`, f.Schema.Default)
	case f.Schema.Optional:
		t.dst = append(t.dst, `,"default":null`...)
	}
	t.dst = append(t.dst, '}')
	return nil
}

// refer names a record that is written already, which another one must not share its
// name with.
func (t *text) refer(full, space string, old, s *schema.Schema) error {
	same := *s
	same.Optional = old.Optional
	if !same.Equal(old) {
		return fmt.Errorf("two records with different fields would both be named %q", full)
	}
	if own, name := split(full); own != "" && own == space {
		full = name
	}
	t.dst = schema.AppendCharacters(t.dst, []byte(full))
	return nil
}

// defaultPrecision is what Confluent writes for a decimal that does not tell its own.
const defaultPrecision = "64"

func (t *text) decimal(s *schema.Schema) {
	t.dst = append(append(t.dst, `,"scale":`...), s.Param("scale", "0")...)
	t.dst = append(append(t.dst, `,"precision":`...), s.Param("connect.decimal.precision", defaultPrecision)...)
}

// attributes writes what only Connect knows of a schema, and Avro's logical type.
func (t *text) attributes(s *schema.Schema) {
	if t.MetaData {
		t.metaData(s)
	}
	if logical := logicalTypes[s.Name]; logical != "" {
		t.member("logicalType", logical)
	}
}

func (t *text) metaData(s *schema.Schema) {
	if s.Doc != "" {
		t.member("connect.doc", s.Doc)
	}
	if s.HasVersion {
		t.dst = strconv.AppendInt(append(t.dst, `,"connect.version":`...), int64(s.Version), 10)
	}
	for i, p := range s.Params {
		if i == 0 {
			t.dst = append(t.dst, `,"connect.parameters":{`...)
		} else {
			t.dst = append(t.dst, ',')
		}
		t.dst = append(schema.AppendCharacters(t.dst, []byte(p.Key)), ':')
		t.dst = schema.AppendCharacters(t.dst, []byte(p.Value))
	}
	if len(s.Params) > 0 {
		t.dst = append(t.dst, '}')
	}
	if s.Default != nil {
		t.defaultValue(`,"connect.default":`, s.Default)
	}
	if s.Name != "" {
		t.member("connect.name", s.Name)
	}
	if s.Type == schema.TypeInt8 || s.Type == schema.TypeInt16 {
		t.member("connect.type", s.Type.String())
	}
}

func (t *text) member(name, value string) {
	t.dst = append(append(append(t.dst, `,"`...), name...), `":`...)
	t.dst = schema.AppendCharacters(t.dst, []byte(value))
}

// defaultValue writes a column's default: only scalars have one. Bytes are one character
// each.
func (t *text) defaultValue(before string, v *schema.Value) {
	t.dst = append(t.dst, before...)
	raw := v.Bytes
	switch v.Type {
	case schema.TypeString:
		t.dst = schema.AppendCharacters(t.dst, raw)
		return
	case schema.TypeDecimal:
		raw = schema.AppendUnscaled(nil, raw)
	case schema.TypeBytes:
	default:
		t.dst = schema.AppendScalar(t.dst, *v)
		return
	}
	latin := make([]rune, len(raw))
	for i, b := range raw {
		latin[i] = rune(b)
	}
	t.dst = schema.AppendCharacters(t.dst, []byte(string(latin)))
}

// fullName is a record's name with its namespace. Records in arrays of arrays have none
// in Connect: Confluent gives them one, and a number from the second on.
func (t *text) fullName(s *schema.Schema) string {
	if s.Name == "" {
		return t.invented(s)
	}
	if !t.ScrubInvalidNames {
		return s.Name
	}
	parts := strings.Split(s.Name, ".")
	for i := range parts {
		parts[i] = scrub(parts[i])
	}
	return strings.Join(parts, ".")
}

func (t *text) invented(s *schema.Schema) string {
	key := string(s.AppendJSON(nil))
	if t.nameless == nil {
		t.nameless = map[string]int{}
	}
	i, known := t.nameless[key]
	if !known {
		i = len(t.nameless)
		t.nameless[key] = i
	}
	const name = "io.confluent.connect.avro.ConnectDefault"
	if i == 0 {
		return name
	}
	return name + strconv.Itoa(i+1)
}

func (t *text) fieldName(name string) string {
	if t.ScrubInvalidNames {
		return scrub(name)
	}
	return name
}

// split cuts a full name into namespace and name.
func split(full string) (space, name string) {
	i := strings.LastIndexByte(full, '.')
	return full[:max(i, 0)], full[i+1:]
}

// checkName refuses what Avro's own library refuses. It takes letters of any script.
func checkName(name string) error {
	for i, c := range name {
		if c != '_' && !unicode.IsLetter(c) && (i == 0 || !unicode.IsDigit(c)) {
			return fmt.Errorf("the name %q has %q where Avro does not allow it; scrub.invalid.names=true replaces it", name, c)
		}
	}
	return nil
}

// scrub makes a name of letters, digits and underscores. What a URL would escape stays
// as its digits.
func scrub(name string) string {
	var b strings.Builder
	for i := range len(name) {
		c := name[i]
		letter := c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c == '_'
		if i == 0 && !letter {
			b.WriteByte('x')
		}
		switch {
		case letter, c >= '0' && c <= '9':
			b.WriteByte(c)
		case strings.IndexByte(" -.*", c) >= 0:
			b.WriteByte('_')
		default:
			fmt.Fprintf(&b, "_%02X", c)
		}
	}
	return b.String()
}
