package transcode

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/avro"
)

// kind is an Avro type.
type kind string

const (
	kindNull    kind = "null"
	kindBoolean kind = "boolean"
	kindInt     kind = "int"
	kindLong    kind = "long"
	kindFloat   kind = "float"
	kindDouble  kind = "double"
	kindString  kind = "string"
	kindBytes   kind = "bytes"
	kindFixed   kind = "fixed"
	kindEnum    kind = "enum"
	kindArray   kind = "array"
	kindMap     kind = "map"
	kindRecord  kind = "record"
	kindError   kind = "error" // encoded as a record
	kindUnion   kind = "union"
)

// node is a schema with its named types resolved. A recursive schema forms a cycle.
type node struct {
	*avro.SchemaNode
	kind      kind
	fullName  string
	element   *node // of an array or map
	branches  []*node
	fields    []field
	positions map[string]int // of the fields, by name
}

func (n *node) isDecimal() bool { return n.LogicalType == "decimal" }

// namedLike reports whether n has the unqualified name of other, or an alias for it.
func (n *node) namedLike(other *node) bool {
	matches := func(name string) bool { return unqualified(name) == unqualified(other.fullName) }
	return matches(n.fullName) || slices.ContainsFunc(n.Aliases, matches)
}

func unqualified(name string) string { return name[strings.LastIndexByte(name, '.')+1:] }

func qualify(name, namespace string) string {
	if namespace == "" || strings.Contains(name, ".") {
		return name
	}
	return namespace + "." + name
}

type field struct {
	*avro.SchemaField
	schema         *node
	encodedDefault []byte
}

// positionIn finds the field in another record, by name or alias.
func (f *field) positionIn(record *node) (int, bool) {
	if i, ok := record.positions[f.Name]; ok {
		return i, true
	}
	for _, alias := range f.Aliases {
		if i, ok := record.positions[alias]; ok {
			return i, true
		}
	}
	return 0, false
}

// definitions holds the named types seen so far, by full name.
type definitions map[string]*node

func (d definitions) compile(s *avro.SchemaNode, namespace string) (*node, error) {
	n := &node{SchemaNode: s, kind: kind(s.Type), fullName: qualify(s.Name, s.Namespace)}
	var err error
	switch n.kind {
	case kindNull, kindBoolean, kindInt, kindLong, kindFloat, kindDouble, kindString, kindBytes:
	case kindFixed, kindEnum:
		d[n.fullName] = n
	case kindRecord, kindError:
		n.kind = kindRecord
		d[n.fullName] = n
		err = d.compileFields(n)
	case kindArray:
		n.element, err = d.compile(s.Items, namespace)
	case kindMap:
		n.element, err = d.compile(s.Values, namespace)
	case kindUnion:
		n.branches = make([]*node, len(s.Branches))
		for i := 0; i < len(s.Branches) && err == nil; i++ {
			n.branches[i], err = d.compile(&s.Branches[i], namespace)
		}
	default:
		if n = cmp.Or(d[qualify(s.Type, namespace)], d[s.Type]); n == nil {
			err = fmt.Errorf("type %q is used before it is defined", s.Type)
		}
	}
	return n, err
}

func (d definitions) compileFields(record *node) error {
	namespace := record.fullName[:max(0, strings.LastIndexByte(record.fullName, '.'))]
	record.positions = make(map[string]int, len(record.Fields))
	for i := range record.Fields {
		f := field{SchemaField: &record.Fields[i]}
		var err error
		if f.schema, err = d.compile(&f.Type, namespace); err == nil && f.HasDefault {
			f.encodedDefault, err = f.encodeDefault()
		}
		if err != nil {
			return fmt.Errorf("field %q: %w", f.Name, err)
		}
		record.positions[f.Name] = i
		record.fields = append(record.fields, f)
	}
	return nil
}

// encodeDefault encodes an empty record with only this field, which makes the library
// fill in the default.
func (f *field) encodeDefault() ([]byte, error) {
	if f.Default == nil {
		return appendValue(nil, f.schema, &null)
	}
	holder := avro.SchemaNode{
		Type:   string(kindRecord),
		Name:   "OutboxRelayFieldDefault",
		Fields: []avro.SchemaField{*f.SchemaField},
	}
	parsed, err := holder.Schema(avro.WithLaxNames(nil))
	if err != nil {
		return nil, err
	}
	return parsed.Encode(map[string]any{})
}
