package router

import (
	"slices"

	"github.com/outbox-relay/outbox-relay/schema"
)

// sentFields returns the columns whose values are a part of the record. A column may be listed twice.
func (p *Plan) sentFields() []field {
	fields := []field{p.id, p.key, p.value.payload}
	additional := p.headers
	if p.value.envelope != nil {
		additional = slices.Concat(additional, p.value.envelope.fields)
	}
	for _, column := range additional {
		fields = append(fields, column.field)
	}
	return fields
}

// LossyColumns returns the codecs of the columns in a record of which Debezium can replace a value, in table order.
func (p *Plan) LossyColumns() []*schema.Codec {
	fields := p.sentFields()
	slices.SortFunc(fields, func(a, b field) int { return a.index - b.index })
	var codecs []*schema.Codec
	for _, f := range slices.CompactFunc(fields, func(a, b field) bool { return a.index == b.index }) {
		if f.codec.Losses() != 0 {
			codecs = append(codecs, f.codec)
		}
	}
	return codecs
}

// LossyRow returns a copy of a row with the values that Debezium sends in place of the row's own, or nil if it
// replaces none. Routing the copy gives Debezium's record.
func (p *Plan) LossyRow(values []schema.Datum) (lossy []schema.Datum) {
	if p.sent == nil {
		p.sent = p.sentFields()
	}
	for i := range p.sent {
		f := &p.sent[i]
		if d, replaced := f.codec.Lossy(values[f.index]); replaced {
			if lossy == nil {
				lossy = slices.Clone(values)
			}
			lossy[f.index] = d
		}
	}
	return lossy
}
