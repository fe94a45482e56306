package router

import (
	"github.com/outbox-relay/outbox-relay/internal/base/recordrules"
	"github.com/outbox-relay/outbox-relay/schema"
)

// expander is a schema.Expander that follows its Router's rules.
type expander struct {
	options schema.Expander
	rules   recordrules.Rules
}

func (x *expander) expand(text []byte) (*schema.Schema, schema.Value, schema.Unexpanded) {
	return x.options.ExpandWithRules(text, x.rules)
}

func (s *settings) codec(col *schema.Column) (*schema.Codec, error) {
	return schema.BindWithRules(col, s.Types, s.rules)
}
