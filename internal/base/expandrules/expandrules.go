// Package expandrules passes the relay's options for JSON expansion to the public packages router and schema, without
// adding to their API.
package expandrules

// Rules change how payloads are expanded. The zero value is the default.
type Rules struct {
	Debezium38 bool // debezium.compatibility=3.8: infer schemas as that release does
	Embed      bool // expand.json.failure=embed
}

// Holder gives Rules to the struct that embeds it. Embedded under an unexported alias, it exports nothing.
type Holder struct{ held Rules }

func (h *Holder) rules() *Rules { return &h.held }

// Of returns the rules of a struct that embeds a Holder.
func Of(holder interface{ rules() *Rules }) *Rules { return holder.rules() }
