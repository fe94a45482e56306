package compat_test

import (
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
)

// table is an outbox table. The columns that are not said are Debezium's own.
type table struct {
	schema, name string // empty for public and outbox

	id, route, key, event, payload kind     // by what the router uses them for
	columns                        []kind   // more of them
	kinds                          []string // aggregate types; empty for one called "all"

	defaults bool // each of the columns has its first value as default
	noKey    bool // no primary key
}

// markerID is the id of the last row of a configuration, which no other has.
const markerID = "ffffffff-0000-4000-8000-000000000000"

func (t table) withDefaults() table {
	own := func(k *kind, d kind) {
		if k.column == "" {
			k.column = d.column
		}
		if k.sql == "" {
			k.sql, k.edges = d.sql, d.edges
		}
	}
	own(&t.id, kind{column: "id", sql: "uuid"})
	own(&t.route, kind{column: "aggregatetype", sql: "varchar(255)"})
	own(&t.key, kind{column: "aggregateid", sql: "varchar(255)"})
	own(&t.event, kind{column: "type", sql: "varchar(255)"})
	own(&t.payload, kind{column: "payload", sql: "jsonb", edges: []string{`{"a": 1}`}})
	t.columns = slices.Clone(t.columns)
	for i := range t.columns {
		t.columns[i].hasDefault = t.defaults || strings.Contains(t.columns[i].sql, " DEFAULT ")
	}
	if t.schema == "" {
		t.schema = "public"
	}
	if t.name == "" {
		t.name = "outbox"
	}
	if len(t.kinds) == 0 {
		t.kinds = []string{"all"}
	}
	return t
}

// on is the table as a major version of PostgreSQL can have it; false means not at all.
func (t table) on(major int) (table, bool) {
	t.columns = slices.DeleteFunc(slices.Clone(t.columns), func(k kind) bool { return k.since > major })
	return t, t.key.since <= major && t.payload.since <= major
}

// identifier is the quoted name.
func (t table) identifier() string { return pgx.Identifier{t.schema, t.name}.Sanitize() }

func (t table) ddl() string {
	definitions := []string{definition(t.id, " NOT NULL"), definition(t.route, " NOT NULL"), definition(t.key, ""), definition(t.event, ""), definition(t.payload, "")}
	for _, c := range t.columns {
		more := ""
		if t.defaults {
			more = " DEFAULT " + literal(c.edges[0])
		}
		definitions = append(definitions, definition(c, more))
	}
	if !t.noKey {
		definitions = append(definitions, "PRIMARY KEY ("+quote(t.id.column)+")")
	}
	return fmt.Sprintf("CREATE SCHEMA IF NOT EXISTS %s;\nCREATE TABLE %s (%s);\n", quote(t.schema), t.identifier(), strings.Join(definitions, ", "))
}

func definition(k kind, more string) string { return quote(k.column) + " " + k.sql + more }

// rows returns INSERT statements, so many that each value is tried.
func (t table) rows(number int) []string {
	count := len(t.payload.edges) + 1
	for _, c := range t.columns {
		count = max(count, len(c.edges)+1)
	}
	list := make([]string, count)
	for i := range list {
		id, key, payload := fmt.Sprintf("a0000000-%04d-4000-8000-%012d", number, i+1), literal(fmt.Sprintf("key-%d", i%7)), t.payload.value(i)
		if t.key.sql == t.payload.sql {
			key = payload
		}
		values := []string{literal(id), literal(t.kinds[i%len(t.kinds)]), key, literal(fmt.Sprintf("Type%d", i%3)), payload}
		for _, c := range t.columns {
			values = append(values, c.value(i))
		}
		list[i] = t.insert(values)
	}
	return list
}

func (t table) insert(values []string) string {
	var names []string
	for _, c := range slices.Concat([]kind{t.id, t.route, t.key, t.event, t.payload}, t.columns) {
		names = append(names, quote(c.column))
	}
	return fmt.Sprintf("INSERT INTO %s (%s) VALUES (%s)", t.identifier(), strings.Join(names, ", "), strings.Join(values, ", "))
}

// marker inserts the row that ends a configuration.
func (t table) marker() string {
	values := []string{literal(markerID), "'marker'", "NULL", "'Marker'", "NULL"}
	for _, c := range t.columns {
		values = append(values, c.value(len(c.edges)))
	}
	return t.insert(values)
}

// literal is a string constant of PostgreSQL.
func literal(text string) string { return "'" + strings.ReplaceAll(text, "'", "''") + "'" }

// quote quotes a name.
func quote(name string) string { return pgx.Identifier{name}.Sanitize() }
