package transcode

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"
)

// targets lists the types that each type can be written as, in groups of decreasing
// preference: the same type, Avro's promotions, and conversions that depend on the value.
var targets = map[kind][][]kind{
	kindNull:    {{kindNull}},
	kindBoolean: {{kindBoolean}},
	kindInt:     {{kindInt}, {kindLong, kindFloat, kindDouble}},
	kindLong:    {{kindLong}, {kindFloat, kindDouble}, {kindInt}},
	kindFloat:   {{kindFloat}, {kindDouble}, {kindLong}, {kindInt}},
	kindDouble:  {{kindDouble}, {kindFloat}, {kindLong}, {kindInt}},
	kindString:  {{kindString}, {kindBytes}, {kindEnum}},
	kindBytes:   {{kindBytes}, {kindString}, {kindFixed}},
	kindArray:   {{kindArray}},
	kindMap:     {{kindMap}},
	kindRecord:  {{kindRecord}, {kindMap}},
}

func convertible(from, to kind) bool {
	return from == to || slices.ContainsFunc(targets[from], func(group []kind) bool { return slices.Contains(group, to) })
}

func appendValue(dst []byte, to *node, v *value) ([]byte, error) {
	if to.kind == kindUnion {
		branch, err := selectBranch(to, v.schema)
		if err != nil {
			return nil, err
		}
		return appendValue(binary.AppendVarint(dst, int64(branch)), to.branches[branch], v)
	}
	if !convertible(v.schema.kind, to.kind) {
		return nil, fmt.Errorf("cannot write %s as %s", v.schema.kind, to.kind)
	}
	if to.kind != kindNull { // goroutines share the variable null
		v.written = true
	}
	switch to.kind {
	case kindInt, kindLong:
		return appendInteger(dst, to, v)
	case kindFloat, kindDouble:
		return appendFloat(dst, to, v)
	case kindString, kindBytes, kindFixed:
		return appendBytes(dst, to, v)
	case kindEnum:
		symbol := slices.Index(to.Symbols, string(v.bytes))
		if symbol < 0 {
			return nil, fmt.Errorf("the string is not a symbol of enum %s", to.fullName)
		}
		return binary.AppendVarint(dst, int64(symbol)), nil
	case kindArray, kindMap:
		return appendBlock(dst, to, v)
	case kindRecord:
		return appendRecord(dst, to, v)
	default: // null and boolean
		return append(dst, v.bytes...), nil
	}
}

func selectBranch(union, from *node) (int, error) {
	for _, group := range targets[from.kind] {
		i := slices.IndexFunc(union.branches, func(b *node) bool { return slices.Contains(group, b.kind) })
		if i < 0 {
			continue
		}
		if isRecord(union.branches[i]) && slices.ContainsFunc(union.branches[i+1:], isRecord) {
			return selectRecord(union, from)
		}
		return i, nil
	}
	return 0, fmt.Errorf("the union has no branch for %s", from.kind)
}

func isRecord(n *node) bool { return n.kind == kindRecord }

// selectRecord chooses among several records by name only. Guessing from the fields
// could publish an OrderPlaced as an OrderCancelled.
func selectRecord(union, from *node) (int, error) {
	i := slices.IndexFunc(union.branches, func(b *node) bool { return isRecord(b) && b.fullName == from.fullName })
	if i < 0 {
		i = slices.IndexFunc(union.branches, func(b *node) bool { return isRecord(b) && b.namedLike(from) })
	}
	if i < 0 {
		return 0, fmt.Errorf("the union has several records, and none is named %s", from.fullName)
	}
	return i, nil
}

func (v *value) isFloat() bool { return v.schema.kind == kindFloat || v.schema.kind == kindDouble }

func outOfRange(to *node) error { return fmt.Errorf("the number is out of range for %s", to.kind) }

// appendInteger rejects a number that Java would silently truncate.
func appendInteger(dst []byte, to *node, v *value) ([]byte, error) {
	n := v.integer
	if v.isFloat() {
		if v.float != math.Trunc(v.float) {
			return nil, fmt.Errorf("the value is not a whole number, which %s requires", to.kind)
		}
		if math.Abs(v.float) >= math.MaxInt64 {
			return nil, outOfRange(to)
		}
		n = int64(v.float)
	}
	if to.kind == kindInt && n != int64(int32(n)) {
		return nil, outOfRange(to)
	}
	return binary.AppendVarint(dst, n), nil
}

func appendFloat(dst []byte, to *node, v *value) ([]byte, error) {
	double, single := v.float, float32(v.float)
	if !v.isFloat() {
		double, single = float64(v.integer), float32(v.integer)
	}
	if to.kind == kindDouble {
		return binary.LittleEndian.AppendUint64(dst, math.Float64bits(double)), nil
	}
	if math.IsInf(float64(single), 0) && !math.IsInf(double, 0) {
		return nil, outOfRange(to)
	}
	return binary.LittleEndian.AppendUint32(dst, math.Float32bits(single)), nil
}

func appendBytes(dst []byte, to *node, v *value) ([]byte, error) {
	switch {
	case to.isDecimal() && v.schema.kind == kindString:
		return nil, errors.New("cannot write string as decimal")
	case to.isDecimal() && v.schema.isDecimal() && to.Scale != v.schema.Scale:
		return nil, fmt.Errorf("cannot write a decimal of scale %d with scale %d", v.schema.Scale, to.Scale)
	case to.kind != kindFixed:
		dst = binary.AppendVarint(dst, int64(len(v.bytes)))
	case len(v.bytes) != to.Size:
		return nil, fmt.Errorf("cannot write %d bytes as fixed of size %d", len(v.bytes), to.Size)
	}
	return append(dst, v.bytes...), nil
}

func appendBlock(dst []byte, to *node, v *value) ([]byte, error) {
	if len(v.items) > 0 {
		dst = binary.AppendVarint(dst, int64(len(v.items)))
	}
	for i := range v.items {
		item := &v.items[i]
		if to.kind == kindMap {
			dst = append(binary.AppendVarint(dst, int64(len(item.key))), item.key...)
		}
		var err error
		if dst, err = appendValue(dst, to.element, item); err != nil {
			return nil, fmt.Errorf("element %d: %w", i, err)
		}
	}
	return append(dst, 0), nil
}

// appendRecord matches fields by name, because jsonb does not preserve their order.
func appendRecord(dst []byte, to *node, v *value) ([]byte, error) {
	matched := false
	for _, f := range to.fields {
		var err error
		switch i, present := f.positionIn(v.schema); {
		case present:
			matched = true
			if dst, err = appendValue(dst, f.schema, &v.items[i]); err != nil {
				return nil, fmt.Errorf("field %q: %w", f.Name, err)
			}
		case f.HasDefault:
			dst = append(dst, f.encodedDefault...)
		default: // JSON expansion omits null fields.
			if dst, err = appendValue(dst, f.schema, &null); err != nil {
				return nil, fmt.Errorf("field %q is missing and has no default", f.Name)
			}
		}
	}
	if !matched && len(v.items) > 0 && !to.namedLike(v.schema) {
		return nil, fmt.Errorf("the value has no field in common with record %s", to.fullName)
	}
	return dst, nil
}
