package schema

import "bytes"

// Debezium replaces some values of a row with others. The relay never sends those replacements, but an audit must
// recognize them in the records that a topic already has, and -check names the columns that can have them.

// Loss is a way in which Debezium replaces a value.
type Loss uint8

// The losses, which are bits of a set.
const (
	NullAsDefault   Loss = 1 << iota // a NULL becomes the default of the column's schema
	SpecialAsNull                    // NaN or an infinity of a numeric becomes null, or the default
	SubarrayAsNull                   // each inner array of an array with several dimensions becomes null
	NullHidesOthers                  // an array with a null element becomes null
)

// Losses returns the ways in which Debezium can replace a value of the column.
func (c *Codec) Losses() (losses Loss) {
	s := c.Schema
	if s.Optional && s.Default != nil {
		losses |= NullAsDefault
	}
	if s.Optional && isDecimal(s) {
		losses |= SpecialAsNull
	}
	if s.Type != TypeArray {
		return losses
	}
	losses |= SubarrayAsNull
	if isDecimal(s.Items) {
		losses |= SpecialAsNull
	}
	if !s.Items.Optional {
		losses |= NullHidesOthers
	}
	return losses
}

func isDecimal(s *Schema) bool { return s.Type == TypeDecimal || s.Name == nameVariableDecimal }

// Lossy returns the value that Debezium sends in place of d, and false if it sends d itself.
func (c *Codec) Lossy(d Datum) (_ Datum, replaced bool) {
	isSpecial := d.Kind == Text && c.Schema.Optional && isDecimal(c.Schema) && special(d.Bytes)
	switch {
	case (d.Kind == Null || isSpecial) && c.Schema.Default != nil:
		text, _ := c.Column.defaultValue()
		return Datum{Kind: Text, Bytes: []byte(text)}, true
	case isSpecial:
		return Datum{}, true
	case d.Kind == Text && c.Schema.Type == TypeArray:
		return c.lossyArray(d)
	}
	return d, false
}

func (c *Codec) lossyArray(d Datum) (_ Datum, replaced bool) {
	const null = "NULL"
	items := c.Schema.Items
	var elements [][]byte
	hasNull := false
	err := eachElement(d.Bytes, c.delimiter, func(element []byte) error {
		if element[0] == '{' || (isDecimal(items) && special(element)) {
			element, replaced = []byte(null), true
		}
		hasNull = hasNull || string(element) == null
		elements = append(elements, element)
		return nil
	})
	switch {
	case err == nil && hasNull && !items.Optional:
		return Datum{}, true
	case err != nil || !replaced:
		return d, false
	}
	text := append([]byte{'{'}, bytes.Join(elements, []byte{c.delimiter})...)
	return Datum{Kind: Text, Bytes: append(text, '}')}, true
}
