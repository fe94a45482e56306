package schema

import "github.com/outbox-relay/outbox-relay/internal/base/recordrules"

// BindWithRules is Bind under the relay's rules. It is meant only for this module.
func BindWithRules(col *Column, opt TypeOptions, rules recordrules.Rules) (*Codec, error) {
	return typeRules{opt, rules}.bind(col)
}

// typeRules are all that decides how a column is read.
type typeRules struct {
	TypeOptions
	recordrules.Rules
}
