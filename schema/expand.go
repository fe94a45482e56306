package schema

import "strings"

// Expander turns a JSON payload into a value with an inferred schema:
// table.expand.json.payload.
type Expander struct {
	NullAsBytes       bool // table.json.payload.null.behavior=optional_bytes
	EmptyAsStrings    bool // table.json.payload.empty.array.behavior=optional_string
	AdjustFieldName   func(string) string
	PayloadColumnName string // names the inferred schema
	Debezium38        bool   // debezium.compatibility=3.8: infer schemas as that release does

	// MaxRecordBytes stops an expansion that is far too large for a record of this size.
	// 0 means no limit.
	MaxRecordBytes int
}

// expansion is the state of one call to Expand.
type expansion struct {
	*Expander
	budget budget
	quoted []byte // scratch space

	fieldIndexes map[*Schema]fieldIndex // of the wide structs that widen has searched
	unplaced     int                    // members that convert has found no field for
}

// Unexpanded is why a payload is sent as the text it is; a metric's label has the same words.
type Unexpanded string

// The reasons. The empty one says that there was nothing to complain about.
const (
	NotText    Unexpanded = "not_text"    // the payload column is no text
	NotObject  Unexpanded = "not_object"  // it begins with neither { nor [
	NotJSON    Unexpanded = "not_json"    // it is malformed, or more than the limits allow
	NotUniform Unexpanded = "not_uniform" // Kafka Connect has no schema for it: mixed arrays, integers beyond 64 bits, an array at the top, colliding names
	TooLarge   Unexpanded = "too_large"   // it exceeds Expander.MaxRecordBytes; the router rejects such an event
)

// Expand infers a schema from a payload and converts it. If it fails, the text
// is sent as it is, with its column's schema.
func (x *Expander) Expand(text []byte) (*Schema, Value, Unexpanded) {
	if len(text) == 0 || text[0] != '{' && text[0] != '[' {
		return nil, Value{}, NotObject
	}
	e := expansion{Expander: x, budget: newBudget(x.MaxRecordBytes)}
	s, v, why := e.run(text)
	if e.budget.exceeded() {
		return nil, Value{}, TooLarge
	}
	return s, v, why
}

// run returns a value only if it holds every member of the payload.
//
// Before 3.8, Debezium merges only the top level of an array's objects. Consumers depend on those schemas, so they are
// kept wherever they suffice. Otherwise they gain the missing fields, and nothing else changes.
func (x *expansion) run(text []byte) (*Schema, Value, Unexpanded) {
	v, why := x.parse(text)
	if why != "" {
		return nil, Value{}, why
	}
	var s *Schema
	var ok bool
	if !x.Debezium38 {
		s, ok = x.infer(x.PayloadColumnName, &v)
		if !ok || !x.convert(&v, s) {
			return nil, Value{}, NotUniform
		}
		if x.unplaced == 0 {
			return s, v, ""
		}
		x.budget, x.unplaced = newBudget(x.MaxRecordBytes), 0
		v, _ = x.parse(text) // convert has consumed the first result
	}
	s, ok = x.widen(s, x.PayloadColumnName, &v)
	if !ok || !x.convert(&v, s) || x.unplaced != 0 {
		return nil, Value{}, NotUniform
	}
	return s, v, ""
}

// parse reads a JSON object, and gives its members the names of their fields.
func (x *expansion) parse(text []byte) (Value, Unexpanded) {
	v, ok := parseJSON(text, &x.budget)
	switch {
	case !ok:
		return Value{}, NotJSON
	case v.Type != TypeMap, x.AdjustFieldName != nil && !x.rename(&v):
		return Value{}, NotUniform
	}
	return v, ""
}

// rename adjusts the names of members at every depth. It fails if two members of one object get the same name.
func (x *expansion) rename(v *Value) bool {
	for i := range v.Items {
		if !x.rename(&v.Items[i]) {
			return false
		}
	}
	if v.Type != TypeMap {
		return true
	}
	renamed := v.Items[:0]
	var members memberIndex
	var emptyArrays []string
	for i := 0; i < len(v.Items); i += 2 {
		key, value := v.Items[i], v.Items[i+1]
		if value.IsNull() && x.omits(&value) { // it needs no field, so it collides with none
			continue
		}
		name := x.AdjustFieldName(string(key.Bytes))
		if x.omits(&value) {
			emptyArrays = append(emptyArrays, name)
			continue
		}
		if members.find(renamed, name) != nil {
			return false
		}
		if name != string(key.Bytes) {
			key.Bytes = []byte(name)
		}
		renamed = append(renamed, key, value)
	}
	// An omitted array does not collide either, but it is sent if another element of its parent array adds the field.
	for _, name := range emptyArrays {
		if members.find(renamed, name) == nil {
			renamed = append(renamed, Value{Type: TypeString, Bytes: []byte(name)}, Value{Type: TypeArray})
		}
	}
	v.Items = renamed
	return true
}

// omits reports whether the options leave a value out of the schema.
func (x *expansion) omits(v *Value) bool {
	return (v.IsNull() && !x.NullAsBytes) || (v.Type == TypeArray && len(v.Items) == 0 && !x.EmptyAsStrings)
}

// needsField reports whether a member would be lost without a field. An absent field reads as null.
func (x *expansion) needsField(v *Value) bool { return !v.IsNull() && !x.omits(v) }

// memberPath builds a member's path only if a struct may be named after it.
func (x *expansion) memberPath(path, name string, v *Value) (_ string, ok bool) {
	if v.Type != TypeMap && v.Type != TypeArray {
		return "", true
	}
	if !x.budget.spendName(len(path) + len(name)) {
		return "", false
	}
	if strings.TrimSpace(path) != "" {
		name = path + "." + name
	}
	return name, true
}

// optional are the schemas of JSON's scalars, by their types. The text has no Decimal:
// convert refuses what stands for an integer beyond 64 bits.
var optional = [...]*Schema{
	TypeString: {Type: TypeString, Optional: true}, TypeBoolean: {Type: TypeBoolean, Optional: true},
	TypeInt32: {Type: TypeInt32, Optional: true}, TypeInt64: {Type: TypeInt64, Optional: true},
	TypeFloat64: {Type: TypeFloat64, Optional: true}, TypeBytes: {Type: TypeBytes, Optional: true},
	TypeDecimal: {Type: TypeFloat64, Optional: true},
}

// Equal reports whether two schemas are the same in every respect but their
// defaults, which inferred ones do not have.
func (s *Schema) Equal(o *Schema) bool {
	if s == o {
		return true
	}
	if s == nil || o == nil || s.Type != o.Type || s.Optional != o.Optional || s.Name != o.Name || len(s.Fields) != len(o.Fields) {
		return false
	}
	for i := range s.Fields {
		if s.Fields[i].Name != o.Fields[i].Name || !s.Fields[i].Schema.Equal(o.Fields[i].Schema) {
			return false
		}
	}
	return s.Items.Equal(o.Items)
}

// convert gives a value the form of a schema that was inferred from it, or from its
// siblings in an array: then it may not fit. The result is complete only if x.unplaced stays 0.
func (x *expansion) convert(v *Value, s *Schema) bool {
	switch {
	case v.IsNull() && s.Optional:
		return true
	case v.Type == TypeMap && s.Type == TypeStruct:
		return x.convertObject(v, s)
	case v.Type != s.Type:
		return false
	}
	for i := range v.Items {
		if !x.convert(&v.Items[i], s.Items) {
			return false
		}
	}
	return true
}

func (x *expansion) convertObject(v *Value, s *Schema) bool {
	if !x.budget.spendValues(len(s.Fields)) {
		return false
	}
	for i := 1; i < len(v.Items); i += 2 {
		if x.needsField(&v.Items[i]) {
			x.unplaced++
		}
	}
	fields := make([]Value, len(s.Fields))
	var members memberIndex
	for i, f := range s.Fields {
		if 2*i < len(v.Items) && string(v.Items[2*i].Bytes) == f.Name { // the usual case needs no index
			fields[i] = v.Items[2*i+1]
		} else if m := members.find(v.Items, f.Name); m != nil {
			fields[i] = *m
		} else { // only siblings have it
			x.quoted = appendJSONText(x.quoted[:0], f.Name)
			if !x.budget.spendName(len(x.quoted)) {
				return false
			}
		}
		if x.needsField(&fields[i]) {
			x.unplaced--
		}
		if !x.convert(&fields[i], f.Schema) {
			return false
		}
	}
	*v = Value{Type: TypeStruct, Items: fields}
	return true
}
