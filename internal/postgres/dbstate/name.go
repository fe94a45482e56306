package dbstate

import (
	"cmp"
	"errors"
	"regexp"
	"strings"

	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
)

// Name is the name of a table, with its schema.
type Name struct {
	Schema string
	Table  string
}

// String is schema.table, for messages.
func (n Name) String() string { return n.Schema + "." + n.Table }

// SQL is the name as an identifier.
func (n Name) SQL() string { return pgsession.Quote(n.Schema, n.Table) }

// tableName is a name with or without its schema. A part in double quotes may have a dot in it.
var tableName = regexp.MustCompile(`^(?:(?:"([^"]+)"|([^".]+))\.)?(?:"([^"]+)"|([^".]+))$`)

// ParseName reads schema.table, or table alone for the schema public. The parts are taken as they are.
func ParseName(text string) (Name, error) {
	m := tableName.FindStringSubmatch(strings.TrimSpace(text))
	if m == nil {
		return Name{}, errors.New("is not a valid table name; use schema.table, with double quotes around a part that contains a dot")
	}
	return Name{Schema: cmp.Or(m[1]+m[2], "public"), Table: m[3] + m[4]}, nil
}
