package dbstate

import (
	"errors"
	"fmt"
	"strings"

	"github.com/outbox-relay/outbox-relay/schema/javaregex"
)

// Filter chooses the outbox tables, as Debezium's connector chooses the tables
// that it captures.
type Filter struct {
	IncludeTables  List // table.include.list, of schema.table
	ExcludeTables  List // table.exclude.list, of schema.table
	IncludeSchemas List // schema.include.list
	ExcludeSchemas List // schema.exclude.list

	None bool // there is no outbox table: the events are messages

	// Own are never outboxes. Match ignores them, because only the columns tell such a table from an outbox of the
	// same name; see Selector.
	Own OwnTables
}

// Match reports whether the table is an outbox table. PostgreSQL's own tables
// are none, whatever the lists say.
func (f *Filter) Match(schema, table string) bool {
	return !f.None && !builtIn(schema, table) &&
		chosen(f.IncludeSchemas, f.ExcludeSchemas, schema) &&
		chosen(f.IncludeTables, f.ExcludeTables, schema+"."+table)
}

// Excludes reports whether an exclude list names the table, or its schema.
func (f *Filter) Excludes(schema, table string) bool {
	return f.ExcludeSchemas.Match(schema) || f.ExcludeTables.Match(schema+"."+table)
}

// chosen applies the two lists of one level; without an include list everything
// is in.
func chosen(include, exclude List, name string) bool {
	return (include.Empty() || include.Match(name)) && !exclude.Match(name)
}

// builtIn tells the tables that Debezium leaves out by table.ignore.builtin.
func builtIn(schema, table string) bool {
	return schema == "pg_catalog" || schema == "information_schema" || table == "spatial_ref_sys" ||
		strings.HasPrefix(schema, "pg_temp") || strings.HasPrefix(schema, "pg_toast")
}

// Validate reports lists that contradict each other or choose nothing in
// particular, each by its option.
func (f *Filter) Validate() error {
	var errs []error
	if !f.IncludeTables.Empty() && !f.IncludeTables.everything() && !f.ExcludeTables.Empty() {
		errs = append(errs, errors.New("table.include.list and table.exclude.list are mutually exclusive; set only one"))
	}
	if !f.IncludeSchemas.Empty() && !f.IncludeSchemas.everything() && !f.ExcludeSchemas.Empty() {
		errs = append(errs, errors.New("schema.include.list and schema.exclude.list are mutually exclusive; set only one"))
	}
	if !f.None && f.IncludeTables.Empty() && f.ExcludeTables.Empty() && f.IncludeSchemas.Empty() && f.ExcludeSchemas.Empty() {
		errs = append(errs, errors.New("table.include.list is empty; set it to the outbox table, as schema.table"))
	}
	return errors.Join(errs...)
}

// String tells the lists that are not empty, for messages.
func (f Filter) String() string {
	if f.None {
		return "none"
	}
	var parts []string
	for _, l := range []struct {
		name string
		list List
	}{
		{"table.include.list", f.IncludeTables}, {"table.exclude.list", f.ExcludeTables},
		{"schema.include.list", f.IncludeSchemas}, {"schema.exclude.list", f.ExcludeSchemas},
	} {
		if !l.list.Empty() {
			parts = append(parts, fmt.Sprintf("%s %q", l.name, l.list))
		}
	}
	return strings.Join(parts, ", ")
}

// List is what Debezium's include and exclude lists hold: Java regular
// expressions, separated by commas, each of which must match the whole of a
// dotted name, whatever the case of its letters. A backslash before a comma
// keeps it in the expression; a dot without one stands for any character.
type List struct {
	text     string
	patterns []*javaregex.Regexp
}

// ParseList reads a list. Its errors name the expression.
func ParseList(text string) (List, error) {
	l := List{text: text}
	parts, err := splitList(text)
	if err != nil {
		return List{}, err
	}
	for _, part := range parts {
		re, err := javaregex.CompileFold(part)
		if err != nil {
			return List{}, err
		}
		l.patterns = append(l.patterns, re)
	}
	return l, nil
}

// splitList splits at commas that no backslash escapes, as Debezium's
// RegExSplitter does, and drops empty parts.
func splitList(list string) ([]string, error) {
	var parts []string
	start := 0
	cut := func(end int) {
		part := strings.TrimSpace(strings.ReplaceAll(list[start:end], `\,`, ","))
		if part != "" {
			parts = append(parts, part)
		}
		start = end + 1
	}
	for i := 0; i < len(list); i++ {
		switch list[i] {
		case '\\':
			if i++; i == len(list) {
				return nil, errors.New("the list ends with a backslash")
			}
		case ',':
			cut(i)
		}
	}
	cut(len(list))
	return parts, nil
}

// Match reports whether an expression matches the name.
func (l List) Match(name string) bool {
	for _, re := range l.patterns {
		if ok, _ := re.Matches(name); ok { // what CompileFold makes never fails
			return true
		}
	}
	return false
}

// Empty reports whether the list holds nothing.
func (l List) Empty() bool { return len(l.patterns) == 0 }

// everything reports whether the list is the expression that matches any name.
func (l List) everything() bool { return len(l.patterns) == 1 && l.patterns[0].String() == ".*" }

// String returns the list as it was given.
func (l List) String() string { return l.text }
