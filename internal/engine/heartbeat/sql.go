package heartbeat

import (
	"regexp"
	"strings"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
)

const (
	quotedIdentifier = `"(?:[^"]|"")+"`
	identifier       = `(?:` + quotedIdentifier + `|[\pL_][\pL\pN_$]*)`
	// tableReference captures the schema and the table. A database name before them is ignored.
	tableReference = `(?:only\s+)?(?:(` + identifier + `)\s*\.\s*){0,2}(` + identifier + `)(?:\s*\*)?`
	writeKeywords  = `\b(?:insert\s+into|merge\s+into|delete\s+from|update|truncate(?:\s+table)?|copy)\s+`
)

var (
	// opaqueToken matches what may contain keywords without being a statement. Of dollar quotes only the delimiters
	// are matched, because the body of DO holds statements.
	opaqueToken = regexp.MustCompile(`(?is)` + quotedIdentifier +
		`|--[^\n]*|/\*.*?\*/|\be'(?:[^'\\]|\\.|'')*'|'[^']*'|\$(?:[a-z_]\w*)?\$|\b(?:do|for|then)\s+update\s+(?:set|of)\b`)
	writeStatement = regexp.MustCompile(`(?i)` + writeKeywords + `(` + tableReference + `(?:\s*,\s*` + tableReference + `)*)`)
	writtenTable   = regexp.MustCompile(`(?i)` + tableReference)
)

// WrittenTables returns the tables that SQL writes directly; Schema is empty for an unqualified name. It cannot see
// what functions, triggers or EXECUTE write.
func WrittenTables(sql string) (tables []dbstate.Name) {
	sql = opaqueToken.ReplaceAllStringFunc(sql, func(token string) string {
		if token[0] == '"' {
			return token
		}
		return " "
	})
	for _, statement := range writeStatement.FindAllStringSubmatch(sql, -1) {
		for _, name := range writtenTable.FindAllStringSubmatch(statement[1], -1) {
			tables = append(tables, dbstate.Name{Schema: unquoteIdentifier(name[1]), Table: unquoteIdentifier(name[2])})
		}
	}
	return tables
}

func unquoteIdentifier(name string) string {
	if !strings.HasPrefix(name, `"`) {
		return strings.ToLower(name)
	}
	return strings.ReplaceAll(name[1:len(name)-1], `""`, `"`)
}

// RedactQuery hides everything from the first string literal on, because a literal may hold a password, as with dblink.
func RedactQuery(sql string) string {
	if start := strings.IndexAny(sql, `'$`); start >= 0 {
		return sql[:start] + "***"
	}
	return sql
}
