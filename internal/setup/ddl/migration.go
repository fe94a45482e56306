package ddl

import (
	"strings"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
)

// Publication describes the publication that a setup creates.
type Publication struct {
	Tables  []dbstate.Name
	Updates bool // the relay is to see them
	Keyless bool // a table has no replica identity, so publishing its updates or deletes would make them fail
}

// CreatePublication returns the statement that creates the relay's publication.
func (s *Setup) CreatePublication(p Publication) string {
	var tables []string
	for _, name := range p.Tables {
		tables = append(tables, name.SQL())
	}
	sql, operations := "CREATE PUBLICATION "+pgsession.Quote(s.Publication), "insert"
	if len(tables) > 0 {
		sql += " FOR TABLE " + strings.Join(tables, ", ")
	}
	if p.Updates && !p.Keyless {
		operations += ", update"
	}
	return sql + " WITH (publish = '" + operations + "', publish_via_partition_root = true)"
}

const extendPublicationSQL = `DECLARE
    missing regclass;
BEGIN
    IF NOT EXISTS (SELECT FROM pg_publication WHERE pubname = $publication) THEN
        $create;
    END IF;
    FOR missing IN SELECT unnest(ARRAY[$tables]::regclass[])
        EXCEPT SELECT format('%I.%I', schemaname, tablename)::regclass FROM pg_publication_tables WHERE pubname = $publication
    LOOP
        IF (SELECT bool_or(strpos(remark, $any_mark) > 0)
                AND NOT bool_or(strpos(remark, $own_mark) > 0)
            FROM pg_publication p JOIN pg_publication_rel ON prpubid = p.oid, obj_description(prrelid, 'pg_class') remark
            WHERE pubname = $publication)
        THEN
            RAISE EXCEPTION 'publication % belongs to another relay: print this migration with another publication.name', $publication;
        END IF;
$keyless        EXECUTE format('ALTER PUBLICATION %I ADD TABLE %s', $publication, missing);
    END LOOP;
END`

const keylessSQL = `        IF (SELECT pubupdate OR pubdelete FROM pg_publication WHERE pubname = $publication) THEN
            RAISE EXCEPTION 'publication % must publish only inserts, because an outbox has no replica identity', $publication;
        END IF;
`

// CreateOrExtendPublication is CreatePublication for a migration. A publication outlives its tables,
// so it may exist in a database that was reset, or for an earlier tenant.
func (s *Setup) CreateOrExtendPublication(p Publication) string {
	var tables []string
	for _, name := range p.Tables {
		tables = append(tables, pgsession.Literal(name.SQL()))
	}
	guard := ""
	if p.Keyless {
		guard = keylessSQL
	}
	return do(strings.NewReplacer(
		"$publication", pgsession.Literal(s.Publication),
		"$create", s.CreatePublication(p),
		"$tables", strings.Join(tables, ", "),
		"$any_mark", pgsession.Literal(dbstate.MarkPrefix),
		"$own_mark", pgsession.Literal(dbstate.Mark(s.Name)),
	).Replace(strings.Replace(extendPublicationSQL, "$keyless", guard, 1)))
}

// ForMigrationTools ends a statement with a semicolon. goose ends a statement at any line that ends with one, even
// inside a DO block, so such a statement gets goose's markers, which are comments to other tools.
func ForMigrationTools(statement string) string {
	statement = strings.TrimSuffix(strings.TrimSpace(statement), ";")
	if strings.Contains(statement, ";") && strings.Contains(statement, "\n") {
		return "-- +goose StatementBegin\n" + statement + ";\n-- +goose StatementEnd"
	}
	return statement + ";"
}
