// Package recordrules has the options that change records, but that the released structs of the packages router and
// schema have no field for. Adding one there would break unkeyed literals.
package recordrules

// Rules change how values are written. The zero value is the default.
type Rules struct {
	Debezium38 bool // debezium.compatibility=3.8: use that release's schemas
	Embed      bool // expand.json.failure=embed
	EmbedAll   bool // with Embed: also embed the payloads that could be expanded
}
