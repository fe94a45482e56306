package schema

import (
	"strings"
)

// Expander turns a JSON payload into a value with an inferred schema:
// table.expand.json.payload.
type Expander struct {
	NullAsBytes       bool // table.json.payload.null.behavior=optional_bytes
	EmptyAsStrings    bool // table.json.payload.empty.array.behavior=optional_string
	AdjustFieldName   func(string) string
	PayloadColumnName string // names the inferred schema

	// MaxRecordBytes stops an expansion that is far too large for a record of this size.
	// 0 means no limit.
	MaxRecordBytes int
}

// expansion is the state of one call to Expand.
type expansion struct {
	*Expander
	budget budget
	quoted []byte // scratch space
}

// Unexpanded is why a payload is sent as the text it is; a metric's label has the same words.
type Unexpanded string

// The reasons. The empty one says that there was nothing to complain about.
const (
	NotText    Unexpanded = "not_text"    // the payload column is no text
	NotObject  Unexpanded = "not_object"  // it begins with neither { nor [
	NotJSON    Unexpanded = "not_json"    // it is malformed, or more than the limits allow
	NotUniform Unexpanded = "not_uniform" // Kafka Connect has no schema for it: mixed arrays, integers beyond 64 bits, an array at the top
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

func (x *expansion) run(text []byte) (*Schema, Value, Unexpanded) {
	v, ok := parseJSON(text, &x.budget)
	if !ok {
		return nil, Value{}, NotJSON
	}
	s, ok := x.infer(x.PayloadColumnName, &v)
	if !ok || s == nil || s.Type != TypeStruct || !x.convert(&v, s) { // nil: an empty array
		return nil, Value{}, NotUniform
	}
	return s, v, ""
}

// optional are the schemas of JSON's scalars, by their types. The text has no Decimal:
// convert refuses what stands for an integer beyond 64 bits.
var optional = [...]*Schema{
	TypeString: {Type: TypeString, Optional: true}, TypeBoolean: {Type: TypeBoolean, Optional: true},
	TypeInt32: {Type: TypeInt32, Optional: true}, TypeInt64: {Type: TypeInt64, Optional: true},
	TypeFloat64: {Type: TypeFloat64, Optional: true}, TypeBytes: {Type: TypeBytes, Optional: true},
	TypeDecimal: {Type: TypeFloat64, Optional: true},
}

// infer returns the schema of a value, nil for one that is left out. path names
// the structs on the way. ok is false if there is no schema.
func (x *expansion) infer(path string, v *Value) (s *Schema, ok bool) {
	switch v.Type {
	case TypeNull:
		if x.NullAsBytes {
			return optional[TypeBytes], true
		}
		return nil, true
	case TypeArray:
		return x.inferArray(path, v.Items)
	case TypeMap:
		return x.inferObject(path, v.Items)
	}
	return optional[v.Type], true
}

func (x *expansion) inferObject(path string, members []Value) (*Schema, bool) {
	s := &Schema{Type: TypeStruct, Optional: true, Name: path}
	var fields fieldIndex
	for i := 0; i < len(members); i += 2 {
		name := string(members[i].Bytes)
		if x.AdjustFieldName != nil {
			name = x.AdjustFieldName(name)
		}
		f, ok := x.inferMember(path, name, &members[i+1])
		switch {
		case ok && (f == nil || x.AdjustFieldName != nil && fields.find(s.Fields, name) != nil): // only adjusted names can collide
			continue
		case !ok || name == "": // Connect has no fields without a name
			return nil, false
		}
		s.Fields = append(s.Fields, Field{Name: name, Schema: f})
	}
	return s, true
}

// inferMember builds a member's path only if a struct may be named after it.
func (x *expansion) inferMember(path, name string, v *Value) (*Schema, bool) {
	if v.Type != TypeMap && v.Type != TypeArray {
		return x.infer("", v)
	}
	if !x.budget.spendName(len(path) + len(name)) {
		return nil, false
	}
	if strings.TrimSpace(path) != "" {
		name = path + "." + name
	}
	return x.infer(name, v)
}

// inferArray looks at the first element that is not null, after checking that all
// others are of its type.
func (x *expansion) inferArray(path string, items []Value) (_ *Schema, ok bool) {
	s := &Schema{Type: TypeArray, Optional: true}
	if len(items) == 0 {
		if !x.EmptyAsStrings {
			return nil, true
		}
		s.Items = optional[TypeString]
		return s, true
	}
	first := &Value{}
	for i := range items {
		switch {
		case first.IsNull():
			first = &items[i]
		case !items[i].IsNull() && items[i].Type != first.Type:
			return nil, false
		}
	}
	if first.Type == TypeMap {
		s.Items, ok = x.inferObjects(path, items)
	} else {
		s.Items, ok = x.infer("", first)
	}
	return s, ok && s.Items != nil
}

// inferObjects merges the schemas of objects, some of which may be null.
func (x *expansion) inferObjects(path string, items []Value) (*Schema, bool) {
	var merged *Schema
	var fields fieldIndex
	for i := range items {
		if items[i].IsNull() {
			continue
		}
		s, ok := x.infer(path, &items[i])
		if !ok {
			return nil, false
		}
		switch {
		case merged == nil:
			merged = s
		case !merged.Equal(s):
			merge(merged, s, &fields)
		}
	}
	return merged, true
}

// merge adds right's fields to left's. Of a field that both have left's stays,
// unless it is bytes, which null was taken for. Debezium merges in the order of
// a hash set; here it is the order of the elements. Like there, the result is no
// longer optional.
func merge(left, right *Schema, fields *fieldIndex) {
	left.Optional = false
	for _, f := range right.Fields {
		switch old := fields.find(left.Fields, f.Name); {
		case old == nil:
			left.Fields = append(left.Fields, f)
		case old.Schema.Type == TypeBytes && f.Schema.Type != TypeBytes:
			*old = f
		}
	}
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
// siblings in an array: then it may not fit.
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
		if !x.convert(&fields[i], f.Schema) {
			return false
		}
	}
	*v = Value{Type: TypeStruct, Items: fields}
	return true
}
