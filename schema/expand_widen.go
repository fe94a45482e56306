package schema

// undecidedItems is the element schema of an array of which only empty instances have been seen. It differs from the
// schema of a string by its address alone.
var undecidedItems = &Schema{Type: TypeString, Optional: true}

// widen extends s in place, at every depth, so that it also describes v. New fields go last. Starting from nil, this is
// how Debezium 3.8 infers a schema. ok is false if the types conflict.
func (x *expansion) widen(s *Schema, path string, v *Value) (_ *Schema, ok bool) {
	switch {
	case x.omits(v), v.IsNull() && s != nil:
		return s, true
	case v.IsNull():
		return optional[TypeBytes], true
	case s == optional[TypeBytes]: // only nulls have been seen
		s = nil
	}
	switch v.Type {
	case TypeMap:
		if s == nil {
			s = &Schema{Type: TypeStruct, Optional: true, Name: path}
		}
		return s, s.Type == TypeStruct && x.widenStruct(s, path, v.Items)
	case TypeArray:
		if s == nil {
			s = &Schema{Type: TypeArray, Optional: true, Items: undecidedItems}
		}
		return s, s.Type == TypeArray && x.widenArray(s, path, v.Items)
	}
	return optional[v.Type], s == nil || s.Type == v.Type
}

func (x *expansion) widenStruct(s *Schema, path string, members []Value) bool {
	known := len(s.Fields) // names are unique within an object, so the fields that it adds need not be searched
	index := x.fieldIndexes[s]
	for i := 0; i < len(members); i += 2 {
		name, v := string(members[i].Bytes), &members[i+1]
		if x.omits(v) {
			continue
		}
		memberPath, ok := x.memberPath(path, name, v)
		if !ok || name == "" { // Connect has no fields without a name
			return false
		}
		field := index.find(s.Fields[:known], name)
		if field == nil {
			s.Fields = append(s.Fields, Field{Name: name})
			field = &s.Fields[len(s.Fields)-1]
		}
		if field.Schema, ok = x.widen(field.Schema, memberPath, v); !ok {
			return false
		}
	}
	if index.positions != nil {
		if x.fieldIndexes == nil {
			x.fieldIndexes = map[*Schema]fieldIndex{}
		}
		x.fieldIndexes[s] = index
	}
	return true
}

func (x *expansion) widenArray(s *Schema, path string, items []Value) (ok bool) {
	if len(items) == 0 {
		return true
	}
	if s.Items == undecidedItems {
		s.Items = nil
	}
	showsType := false
	for i := range items {
		itemPath := path
		if items[i].Type == TypeArray {
			itemPath = "" // Debezium does not name the structs in an array of arrays
		}
		if s.Items, ok = x.widen(s.Items, itemPath, &items[i]); !ok {
			return false
		}
		showsType = showsType || !x.omits(&items[i])
	}
	if x.Debezium38 { // it rejects [null] even if a sibling array shows the type
		return showsType
	}
	return s.Items != nil
}
