package transcode

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
)

// value is a decoded value. Its schema is never a union, but the branch in use.
type value struct {
	schema  *node
	integer int64
	float   float64
	bytes   []byte  // of a string, bytes or boolean
	items   []value // of an array, map or record
	key     string  // in the enclosing map or record
	written bool    // the target schema has a place for it; never set for null
}

var null = value{schema: &node{kind: kindNull}}

var errMalformed = errors.New("the value does not match its own schema")

// decoder reads the subset of Avro that package schema/avro writes. After an error it
// returns zero values.
type decoder struct {
	data []byte
	err  error
}

func (d *decoder) value(schema *node) value {
	v := value{schema: schema}
	switch schema.kind {
	case kindNull:
	case kindBoolean:
		v.bytes = d.take(1)
	case kindInt, kindLong:
		v.integer = d.long()
	case kindFloat:
		v.float = float64(math.Float32frombits(uint32(d.littleEndian(4))))
	case kindDouble:
		v.float = math.Float64frombits(d.littleEndian(8))
	case kindString, kindBytes:
		v.bytes = d.take(d.long())
	case kindArray, kindMap:
		v.items = d.blocks(schema)
	case kindRecord:
		v.items = make([]value, len(schema.fields))
		for i, f := range schema.fields {
			v.items[i] = d.value(f.schema)
			v.items[i].key = f.Name
		}
	case kindUnion:
		if i := d.long(); d.err == nil && i >= 0 && i < int64(len(schema.branches)) {
			return d.value(schema.branches[i])
		}
		d.err = errMalformed
	default:
		d.err = fmt.Errorf("unsupported source type %s", schema.kind)
	}
	return v
}

func (d *decoder) blocks(schema *node) (items []value) {
	for count := d.long(); count != 0; count = d.long() {
		if count < 0 {
			d.err = errMalformed
		}
		for ; count > 0 && d.err == nil; count-- {
			var key string
			if schema.kind == kindMap {
				key = string(d.take(d.long()))
			}
			item := d.value(schema.element)
			item.key = key
			items = append(items, item)
		}
	}
	return items
}

func (d *decoder) long() int64 {
	if d.err != nil {
		return 0
	}
	n, size := binary.Varint(d.data)
	if size <= 0 {
		d.err = errMalformed
		return 0
	}
	d.data = d.data[size:]
	return n
}

func (d *decoder) littleEndian(size int64) uint64 {
	var word [8]byte
	copy(word[:], d.take(size))
	return binary.LittleEndian.Uint64(word[:])
}

func (d *decoder) take(size int64) []byte {
	if size < 0 || size > int64(len(d.data)) {
		d.err = errMalformed
		return nil
	}
	taken := d.data[:size]
	d.data = d.data[size:]
	return taken
}
