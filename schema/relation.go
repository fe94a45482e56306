// Package schema says what an outbox row is: the relation that PostgreSQL
// announces, the columns an outbox needs, and how each column's text becomes
// the bytes of a Kafka key, header or value. It does no I/O.
//
// Applications may use DDL, DDLPartitioned, DDLSequence, DDLInbox, Columns and DefaultColumns.
// The other names can change in any release. DDL is only Debezium's minimal table:
// for a new outbox, use the one that outbox-relay -setup creates.
package schema

import (
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgtype"
)

// Relation is a published table as pgoutput's Relation message describes it.
// It is valid for the rows that follow it, until the next message with the
// same OID.
type Relation struct {
	OID             uint32
	Namespace       string // schema of the table
	Name            string
	ReplicaIdentity byte // 'd', 'n', 'f' or 'i'
	Columns         []Column
}

// String returns schema.table, unquoted, as operators write it in
// table.include.list.
func (r *Relation) String() string {
	if r.Namespace == "" { // it is no table
		return r.Name
	}
	return r.Namespace + "." + r.Name
}

// Index returns the position of the column named exactly name, or -1.
func (r *Relation) Index(name string) int {
	for i := range r.Columns {
		if r.Columns[i].Name == name {
			return i
		}
	}
	return -1
}

// ColumnNames lists the columns in table order, for messages to operators.
func (r *Relation) ColumnNames() string {
	names := make([]string, len(r.Columns))
	for i := range r.Columns {
		names[i] = r.Columns[i].Name
	}
	return strings.Join(names, ", ")
}

// Column is one column of a Relation. pgoutput announces the first five fields;
// the others come from the catalog and may be left empty, which reads as a
// nullable column without a default and of a type that the OID alone explains.
type Column struct {
	Name     string
	TypeOID  uint32 // pg_type.oid
	TypeMod  int32  // pg_attribute.atttypmod, -1 for none
	TypeName string // schema-qualified name from a Type message; "" for a built-in type
	Key      bool   // part of the replica identity

	Primary bool      // part of the primary key
	NotNull bool      // pg_attribute.attnotnull
	Default *string   // from DefaultText; nil for none
	Type    *TypeInfo // of a type that is not built in; nil treats it as text

	// Codec reads a field that is no column; nil lets Bind choose one by the type.
	Codec *Codec
}

// Example is a value as PostgreSQL would store it: in a column of fixed width with blanks
// behind it.
func (c *Column) Example() string {
	const short = "A"
	if c.TypeOID != pgtype.BPCharOID || c.TypeMod < 5 { // the modifier is the width and 4
		return short
	}
	return short + strings.Repeat(" ", int(c.TypeMod)-4-len(short))
}

// TypeInfo is what the catalog says about a type that is not built in: an enum,
// a domain, an extension's type, or an array of one of these.
type TypeInfo struct {
	Name   string   // pg_type.typname, without the schema: hstore, citext, mood
	Kind   byte     // pg_type.typtype: 'b' base, 'e' enum, 'd' domain, 'c' composite, 'r' range, 'm' multirange
	Labels []string // an enum's, in their order
	// Elem is the element type of an array; Base the type under a domain. Each
	// is given as a column of its own: OID, modifier, and Type if it needs one.
	Elem *Column
	Base *Column
}

// Kind tells what a Datum holds.
type Kind byte

// The kinds of pgoutput's TupleData. The zero Kind is Null.
const (
	Null      Kind = iota // SQL NULL
	Text                  // the type's text output
	Unchanged             // a TOASTed value that an UPDATE left alone; never in an INSERT
)

// Datum is one column's value in a row. Bytes belongs to the sender's receive
// buffer: it is valid only until the next message is received.
type Datum struct {
	Kind  Kind
	Bytes []byte
}

// Columns names the columns that make up an event. Names are exact: PostgreSQL
// folds unquoted names to lower case, and so they are announced.
type Columns struct {
	ID        string // the event's id, sent as header "id"
	Key       string // the record's key
	Type      string // the event's type; "" if nothing uses it
	Payload   string // the record's value
	RouteBy   string // chooses the topic
	Timestamp string // the record's time; "" for the time of processing
}

// DefaultColumns returns the names that Debezium documents for its Outbox Event
// Router.
func DefaultColumns() Columns {
	return Columns{ID: "id", Key: "aggregateid", Type: "type", Payload: "payload", RouteBy: "aggregatetype"}
}

// option is a column name and the option that sets it.
type option struct{ name, flag string }

// options lists the columns in the order of DDL.
func (c Columns) options() []option {
	return []option{
		{c.ID, "table.field.event.id"},
		{c.RouteBy, "route.by.field"},
		{c.Key, "table.field.event.key"},
		{c.Type, "table.field.event.type"},
		{c.Payload, "table.field.event.payload"},
		{c.Timestamp, "table.field.event.timestamp"},
	}
}

// Check reports every column that rel lacks in one error, with the option that
// names it, or nil if the table has them all. Empty names are not looked for.
func (c Columns) Check(rel *Relation) error {
	var missing, flags []string
	for _, o := range c.options() {
		if o.name == "" || rel.Index(o.name) >= 0 {
			continue
		}
		flags = append(flags, "-"+o.flag)
		if quoted := fmt.Sprintf("%q", o.name); !slices.Contains(missing, quoted) {
			missing = append(missing, quoted)
		}
	}
	if len(missing) == 0 {
		return nil
	}
	return fmt.Errorf("table %s has no column %s; it has %s; set the column names with %s",
		rel, strings.Join(missing, ", "), rel.ColumnNames(), strings.Join(flags, ", "))
}

// PrimaryKey returns the positions of the columns that make up the key of a row,
// in table order: those of the primary key or, without one, of the index that is
// the replica identity. It is nil for a table that has neither.
func (r *Relation) PrimaryKey() []int {
	var primary, identity []int
	for i := range r.Columns {
		if r.Columns[i].Primary {
			primary = append(primary, i)
		}
		if r.Columns[i].Key && r.ReplicaIdentity == 'i' {
			identity = append(identity, i)
		}
	}
	if primary != nil {
		return primary
	}
	return identity
}
