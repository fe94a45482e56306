package schema

import "slices"

// fitting returns a schema that describes v, which is s itself for nearly all values.
//
// A column's schema is the one that Debezium gives it, and that cannot describe every value of the column. An array may
// have more dimensions, or a null among required elements. A row may be older than the NOT NULL of its column. And
// Kafka Connect reads a null as the default of its schema, so a null needs a schema without a default.
func (s *Schema) fitting(v *Value) *Schema {
	switch {
	case v.IsNull() && (!s.Optional || s.Default != nil):
		nullable := *s
		nullable.Optional, nullable.Default = true, nil
		return &nullable
	case v.Type == TypeArray && s.Type != TypeArray: // a further dimension
		return (&Schema{Type: TypeArray, Optional: true, Items: s}).fittingItems(v)
	case v.Type == TypeArray:
		return s.fittingItems(v)
	case v.Type == TypeStruct:
		return s.fittingFields(v)
	}
	return s
}

func (s *Schema) fittingItems(array *Value) *Schema {
	items := s.Items
	for i := range array.Items {
		items = items.fitting(&array.Items[i])
	}
	if items == s.Items {
		return s
	}
	changed := *s
	changed.Items = items
	return &changed
}

func (s *Schema) fittingFields(v *Value) *Schema {
	result := s
	for i := range v.Items {
		field := s.Fields[i].Schema.fitting(&v.Items[i])
		if field == s.Fields[i].Schema {
			continue
		}
		if result == s {
			result = new(*s)
			result.Fields = slices.Clone(s.Fields)
		}
		result.Fields[i].Schema = field
	}
	return result
}
