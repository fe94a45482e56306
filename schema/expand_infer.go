package schema

// This file infers schemas as Debezium does before 3.8. They can lack nested fields, which widen adds.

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
	for i := 0; i < len(members); i += 2 {
		name := string(members[i].Bytes)
		memberPath, ok := x.memberPath(path, name, &members[i+1])
		if !ok {
			return nil, false
		}
		f, ok := x.infer(memberPath, &members[i+1])
		switch {
		case ok && f == nil:
			continue
		case !ok || name == "": // Connect has no fields without a name
			return nil, false
		}
		s.Fields = append(s.Fields, Field{Name: name, Schema: f})
	}
	return s, true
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
