package ddl

import (
	"cmp"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/schema"
)

// MaxNameBytes is the length at which PostgreSQL truncates a name.
const MaxNameBytes = 63

// DefaultHeaders is the column that package outbox writes an event's headers to.
const DefaultHeaders = "headers"

// Layout describes the columns of a new outbox. An empty name is the default, or no column if there is none.
type Layout struct {
	ID            string
	AggregateType string
	AggregateID   string
	Payload       string
	Headers       string
	Timestamp     string

	BinaryKey     bool
	BinaryPayload bool
	// Further columns that the options name. They are nullable.
	Integers []string
	Texts    []string
}

type columnType struct {
	sql      string
	oid      uint32
	modifier int32
}

var (
	bigintType      = columnType{"bigint", pgtype.Int8OID, -1}
	byteaType       = columnType{"bytea", pgtype.ByteaOID, -1}
	integerType     = columnType{"integer", pgtype.Int4OID, -1}
	jsonbType       = columnType{"jsonb", pgtype.JSONBOID, -1}
	textType        = columnType{"text", pgtype.TextOID, -1}
	timestampType   = columnType{"timestamp", pgtype.TimestampOID, -1}
	timestamptzType = columnType{"timestamptz", pgtype.TimestamptzOID, -1}
	uuidType        = columnType{"uuid", pgtype.UUIDOID, -1}
	varcharType     = columnType{"varchar(255)", pgtype.VarcharOID, 255 + 4}
)

type column struct {
	name       string
	kind       columnType
	constraint string
}

// sequenceColumn is that of -print-ddl=sequence.
const sequenceColumn = "sequence"

// columns returns the layout's columns. One column can have several jobs; the first decides its type.
func (s *Setup) columns(layout Layout, sequence string) (distinct []column) {
	position := column{s.Position, bigintType, "GENERATED ALWAYS AS IDENTITY"}
	if sequence != "" {
		position.constraint += " (SEQUENCE NAME " + sequence + ")"
	}
	id := column{cmp.Or(layout.ID, "id"), uuidType, "DEFAULT gen_random_uuid()"}
	if id.name == s.Position {
		id = position
	}
	id.constraint += " PRIMARY KEY"
	key, payload := varcharType, jsonbType
	if layout.BinaryKey {
		key = byteaType
	}
	if layout.BinaryPayload {
		payload = byteaType
	}
	headers := cmp.Or(layout.Headers, DefaultHeaders)
	all := []column{
		id,
		{cmp.Or(layout.AggregateType, "aggregatetype"), varcharType, "NOT NULL"},
		{cmp.Or(layout.AggregateID, "aggregateid"), key, "NOT NULL"},
		{"type", varcharType, "NOT NULL"},
		{cmp.Or(layout.Payload, "payload"), payload, ""},
		{headers, jsonbType, "CHECK (jsonb_typeof(" + pgsession.Quote(headers) + ") IN ('object', 'null'))"},
		{layout.Timestamp, timestampType, "NOT NULL DEFAULT (now() AT TIME ZONE 'UTC')"}, // the router rejects a time zone
		{"created_at", timestamptzType, "NOT NULL DEFAULT now()"},
		position,
	}
	for _, name := range layout.Integers {
		all = append(all, column{name, integerType, ""})
	}
	for _, name := range layout.Texts {
		kind := textType
		if name == sequenceColumn {
			kind = bigintType
		}
		all = append(all, column{name, kind, ""})
	}
	for _, c := range all {
		if c.name == s.Position && c.name != id.name { // no other job can do with less than an identity
			c = position
		}
		if c.name != "" && !slices.ContainsFunc(distinct, func(earlier column) bool { return earlier.name == c.name }) {
			distinct = append(distinct, c)
		}
	}
	return distinct
}

// CreateOutbox returns the statements that create an outbox. PostgreSQL names
// its sequence, unless sequence is set.
func (s *Setup) CreateOutbox(name dbstate.Name, layout Layout, sequence string) []string {
	columns := s.columns(layout, sequence)
	var lines []string
	for _, c := range columns {
		lines = append(lines, strings.TrimRight(fmt.Sprintf("    %-15s %s %s", pgsession.Quote(c.name), c.kind.sql, c.constraint), " "))
	}
	statements := []string{"CREATE TABLE " + name.SQL() + " (\n" + strings.Join(lines, ",\n") + "\n)"}
	if columns[0].name != s.Position {
		statements = append(statements, s.CreateIndex(name, false))
	}
	return statements
}

// GuessedColumns lists the columns of a new outbox whose type no option determines, each as "NAME as TYPE".
func (s *Setup) GuessedColumns(layout Layout) (guessed []string) {
	all := s.columns(layout, "")
	layout.Integers, layout.Texts = nil, nil
	for _, c := range all[len(s.columns(layout, "")):] {
		guessed = append(guessed, c.name+" as "+c.kind.sql)
	}
	return guessed
}

// Relation describes the table of CreateOutbox as the router would see it.
func (s *Setup) Relation(name dbstate.Name, layout Layout) *schema.Relation {
	rel := &schema.Relation{Namespace: name.Schema, Name: name.Table, ReplicaIdentity: 'd'}
	for i, c := range s.columns(layout, "") {
		rel.Columns = append(rel.Columns, schema.Column{
			Name:    c.name,
			TypeOID: c.kind.oid,
			TypeMod: c.kind.modifier,
			Key:     i == 0,
			Primary: i == 0,
			NotNull: i == 0 || c.name == s.Position || strings.HasPrefix(c.constraint, "NOT NULL"),
		})
	}
	return rel
}

// WithPosition returns a table with the position column that a setup would add, which the relay's options may name.
func (s *Setup) WithPosition(rel *schema.Relation) *schema.Relation {
	wider := *rel
	wider.Columns = append(slices.Clone(rel.Columns), schema.Column{Name: s.Position, TypeOID: bigintType.oid, TypeMod: bigintType.modifier, NotNull: true})
	return &wider
}

// SequenceName returns a quoted name for the sequence of a table's position: PostgreSQL's own choice, if that fits.
func (s *Setup) SequenceName(table dbstate.Name) string {
	return pgsession.Quote(table.Schema, s.derivedName(table, "_seq"))
}

// derivedName names an object that belongs to a table's position.
func (s *Setup) derivedName(table dbstate.Name, kind string) string {
	name := table.Table + "_" + s.Position + kind
	if len(name) > MaxNameBytes {
		suffix := fmt.Sprintf("_%08x%s", crc32.ChecksumIEEE([]byte(name)), kind)
		name = strings.ToValidUTF8(name[:MaxNameBytes-len(suffix)], "") + suffix
	}
	return name
}
