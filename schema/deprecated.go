package schema

import "errors"

// Errors that Expander.Expand used to return.
//
// Deprecated: Compare its result with NotObject and NotUniform.
var (
	ErrNotExpandable = errors.New("the payload does not begin with { or [")
	ErrNotUniform    = errors.New("the payload's JSON has no Kafka Connect schema")
)

// DDLNames returns the names that DDLNamed accepts.
//
// Deprecated: Use DDL, DDLPartitioned, DDLSequence and DDLInbox.
func DDLNames() []string { return []string{"plain", "partitioned", "sequence", "inbox"} }

// DDLNamed returns the DDL that -print-ddl prints for a name.
//
// Deprecated: Use DDL, DDLPartitioned, DDLSequence and DDLInbox.
func DDLNamed(name string) (ddl string, ok bool) {
	ddl, ok = map[string]string{"plain": DDL, "partitioned": DDLPartitioned, "sequence": DDLSequence, "inbox": DDLInbox}[name]
	return ddl, ok
}

// EncodeAs is Encode for a value of another schema.
//
// Deprecated: Call Converter.Bind for each schema.
func (e *Encoder) EncodeAs(s *Schema, v Value, buf []byte) (out, rest []byte, err error) {
	if e.format != nil && s != e.schema {
		return nil, buf, errors.New("an Avro encoder cannot change its schema; call Converter.Bind")
	}
	rebound := *e
	rebound.schema = s
	switch {
	case e.prefix == nil:
	case s == nil:
		rebound.prefix = []byte(`{"schema":null,"payload":`)
	default:
		rebound.prefix = append(e.json.appendSchema([]byte(`{"schema":`), s, nil), `,"payload":`...)
	}
	return rebound.Encode(v, buf)
}

// String returns the reason's metric label, or "expanded" for the zero value.
func (u Unexpanded) String() string {
	if u == "" {
		return "expanded"
	}
	return string(u)
}
