package schema

// maxScanned is the number of members up to which a scan is faster than an index.
const maxScanned = 16

// memberIndex finds the members of one JSON object by name, in constant time on average.
type memberIndex struct {
	positions map[string]int
}

// find returns the value of a member, or nil. items alternates unique names and their values,
// and may only grow between calls.
func (m *memberIndex) find(items []Value, name string) *Value {
	if len(items) <= 2*maxScanned {
		for i := 0; i < len(items); i += 2 {
			if string(items[i].Bytes) == name {
				return &items[i+1]
			}
		}
		return nil
	}
	if m.positions == nil {
		m.positions = make(map[string]int, len(items)/2)
	}
	for i := 2 * len(m.positions); i < len(items); i += 2 {
		m.positions[string(items[i].Bytes)] = i
	}
	if i, ok := m.positions[name]; ok {
		return &items[i+1]
	}
	return nil
}

// fieldIndex is memberIndex for the fields of a struct schema.
type fieldIndex struct {
	positions map[string]int
}

func (x *fieldIndex) find(fields []Field, name string) *Field {
	if len(fields) <= maxScanned {
		for i := range fields {
			if fields[i].Name == name {
				return &fields[i]
			}
		}
		return nil
	}
	if x.positions == nil {
		x.positions = make(map[string]int, len(fields))
	}
	for i := len(x.positions); i < len(fields); i++ {
		x.positions[fields[i].Name] = i
	}
	if i, ok := x.positions[name]; ok {
		return &fields[i]
	}
	return nil
}
