package router

import (
	"github.com/outbox-relay/outbox-relay/internal/base/recordrules"
	"github.com/outbox-relay/outbox-relay/schema"
)

// recordRules is embedded in Router. The relay sets the rules after New, before it binds a table.
type recordRules = recordrules.Holder //nolint:unused // see Router

var schemaWithRules = recordrules.From(schema.Interner{})

// expander is a schema.Expander that follows its Router's rules.
type expander struct {
	options schema.Expander
	rules   *recordrules.Rules
}

func (x *expander) expand(text []byte) (*schema.Schema, schema.Value, schema.Unexpanded) {
	return schemaWithRules.Expand(&x.options, text, *x.rules)
}

func (s *settings) codec(col *schema.Column) (*schema.Codec, error) {
	return schemaWithRules.Bind(col, s.Types, *s.rules)
}
