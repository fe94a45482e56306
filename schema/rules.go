//nolint:unused // package router reaches these through recordrules.From, which the linter cannot follow
package schema

import "github.com/outbox-relay/outbox-relay/internal/base/recordrules"

// withRules has the forms of Expand and Bind that take the relay's rules. Expander and TypeOptions cannot hold those,
// because another field would break unkeyed literals.
type withRules struct{}

// rulesProvider is embedded in Interner, through which package router obtains withRules.
type rulesProvider = recordrules.Provider[withRules]

func (withRules) Expand(x *Expander, text []byte, rules recordrules.Rules) (*Schema, Value, Unexpanded) {
	return x.expand(text, rules)
}

func (withRules) Bind(col *Column, opt TypeOptions, rules recordrules.Rules) (*Codec, error) {
	return typeRules{opt, rules}.bind(col)
}

// typeRules are all that decides how a column is read.
type typeRules struct {
	TypeOptions
	recordrules.Rules
}
