// Package recordrules passes options that change records to the public packages router and schema, without
// adding to their API.
package recordrules

// Rules change how values are written. The zero value is the default.
type Rules struct {
	Debezium38 bool // debezium.compatibility=3.8: use that release's schemas
	Embed      bool // expand.json.failure=embed
}

// Holder gives Rules to the struct that embeds it. Embedded under an unexported alias, it exports nothing.
type Holder struct{ held Rules }

func (h *Holder) rules() *Rules { return &h.held }

// Of returns the rules of a struct that embeds a Holder.
func Of(holder interface{ rules() *Rules }) *Rules { return holder.rules() }

// Provider makes the methods of an unexported type T available within this module. It is embedded like Holder.
type Provider[T any] struct{}

func (Provider[T]) provided() (zero T) { return zero }

// From returns the T of a struct that embeds a Provider.
func From[T any](provider interface{ provided() T }) T { return provider.provided() }
