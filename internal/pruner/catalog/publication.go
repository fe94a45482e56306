package catalog

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/replication/start"
)

// The server versions that matter for publications.
const (
	schemaVersion  = 150000 // the first whose publications can name schemas
	exceptVersion  = 190000 // the first with FOR ALL TABLES EXCEPT
	unknownVersion = 200000 // the first whose publications the pruner does not know
)

// knownColumns are the columns of pg_publication, pg_publication_rel and pg_publication_namespace whose meaning the proof accounts for.
var knownColumns = []string{
	"oid", "pubname", "pubowner", "puballtables", "puballsequences", "pubinsert", "pubupdate", "pubdelete", "pubtruncate", "pubviaroot", "pubgencols",
	"prpubid", "prrelid", "prqual", "prattrs", "prexcept",
	"pnpubid", "pnnspid",
}

// catalogRow is one version of a row that defines a publication.
type catalogRow struct {
	oid     uint32
	xmin    uint32
	columns map[string]json.RawMessage
}

func (r *catalogRow) version() string { return fmt.Sprintf("%d/%d", r.oid, r.xmin) }

func (r *catalogRow) isSet(column string) bool {
	value := string(r.columns[column])
	return value != "" && value != "null" && value != "false"
}

// unknownColumn returns a column that is set and whose meaning is unknown, or "".
func (r *catalogRow) unknownColumn() string {
	for _, column := range slices.Sorted(maps.Keys(r.columns)) {
		if r.isSet(column) && !slices.Contains(knownColumns, column) {
			return column
		}
	}
	return ""
}

// Publication is a publication's definition and what it sends.
type Publication struct {
	name          string
	serverVersion int
	row           *catalogRow // nil if it does not exist
	tables        map[uint32]*catalogRow
	schemas       map[uint32]*catalogRow
	filters       map[dbstate.Name]string // of every table that it sends; "" for none
}

// The first column of publicationSQL.
const (
	publicationRow = "publication"
	tableRow       = "table"
	schemaRow      = "schema"
	sentRow        = "sent"
)

const (
	publicationSQL = `WITH p AS (SELECT oid, xmin AS changed_by, to_jsonb(p) AS columns FROM pg_catalog.pg_publication p WHERE pubname = $1)
		SELECT '` + publicationRow + `', oid, oid, changed_by, columns, '', '', '' FROM p
		UNION ALL SELECT '` + tableRow + `', r.prrelid, r.oid, r.xmin, to_jsonb(r), '', '', ''
			FROM pg_catalog.pg_publication_rel r JOIN p ON p.oid = r.prpubid
		UNION ALL SELECT '` + sentRow + `', 0, 0, '0', '{}', v.schemaname::text, v.tablename::text, coalesce(to_jsonb(v)->>'rowfilter', '')
			FROM pg_catalog.pg_publication_tables v WHERE v.pubname = $1`
	publishedSchemasSQL = ` UNION ALL SELECT '` + schemaRow + `', s.pnnspid, s.oid, s.xmin, to_jsonb(s), '', '', ''
			FROM pg_catalog.pg_publication_namespace s JOIN p ON p.oid = s.pnpubid`
)

// ReadPublication reads a publication in one statement, so that no other version of it can have sent less.
func ReadPublication(ctx context.Context, conn *pgx.Conn, server Server, name string) (*Publication, error) {
	p := &Publication{
		name:          name,
		serverVersion: server.Version,
		tables:        map[uint32]*catalogRow{},
		schemas:       map[uint32]*catalogRow{},
		filters:       map[dbstate.Name]string{},
	}
	sql := publicationSQL
	if server.Version >= schemaVersion {
		sql += publishedSchemasSQL
	}
	var kind, filter string
	var subject uint32
	var row catalogRow
	var sent dbstate.Name
	err := pgsession.EachRow(ctx, conn, []any{&kind, &subject, &row.oid, &row.xmin, &row.columns, &sent.Schema, &sent.Table, &filter}, func() error {
		switch kind {
		case publicationRow:
			p.row = new(row)
		case tableRow:
			p.tables[subject] = new(row)
		case schemaRow:
			p.schemas[subject] = new(row)
		case sentRow:
			p.filters[sent] = filter
		}
		row.columns = nil
		return nil
	}, sql, name)
	if err != nil {
		return nil, fmt.Errorf("look up publication %q: %w", name, err)
	}
	return p, nil
}

// Coverage describes how a publication covers a table.
type Coverage struct {
	// Ground changes when the publication's definition for the table does, and when the table has another name or
	// schema, even for a moment. It consists of the versions (xmin) of catalog rows. VACUUM and ANALYZE change a
	// table's row in place; other DDL, such as GRANT, does not, and looks like a rename.
	Ground string
	// Unverifiable says why the publication could omit rows without a change of Ground; "" if it cannot.
	Unverifiable string

	rows []*catalogRow // that make it include the table
}

// WrittenSinceSQL holds for rows whose transaction began after the last change of the publication's definition for the table.
func (c Coverage) WrittenSinceSQL() string {
	var conditions []string
	for _, row := range c.rows {
		conditions = append(conditions, dbstate.AgeSQL("xmin")+" < "+dbstate.AgeSQL(fmt.Sprintf("'%d'::xid", row.xmin)))
	}
	return strings.Join(conditions, " AND ")
}

// Covers fails if the publication does not send every row of the table.
func (p *Publication) Covers(t *Table, layout *Layout) (Coverage, error) {
	var c Coverage
	if p.row == nil {
		return c, errclass.Configuration.Problem("no_publication", "publication %q does not exist; set %s to the relay's publication",
			p.name, repair.Option("publication.name"))
	}
	table, schema := p.tables[t.OID], p.schemas[layout.schema]
	// A partition that is published through its parent may be sent under that one's name, which is not watched here.
	named := table != nil || !layout.partition && (p.row.isSet("puballtables") || schema != nil)
	filter, sent := p.filter(layout)
	switch {
	case table != nil && table.isSet("prexcept"):
		return c, errclass.Configuration.Problem(repair.ReasonPublicationShape,
			"publication %q excludes %s, so delivery cannot be proven; remove the table from its EXCEPT list", p.name, t.Name)
	case !named || !sent:
		return c, errclass.Configuration.Problem(repair.ReasonPublicationShape, "publication %q does not include %s, so delivery cannot be proven; "+
			"set %s to the relay's publication, %s, or %s",
			p.name, t.Name, repair.Option("publication.name"), repair.ApplyMigration(), repair.Either("run outbox-relay with -setup", repair.RunSetup()))
	case !p.row.isSet("pubinsert"):
		return c, start.NoInserts(p.name)
	}
	if filter != "" {
		return c, errclass.Configuration.Problem(repair.ReasonPublicationShape,
			"publication %q hides rows of %s with the row filter %s, so delivery cannot be proven; remove the filter", p.name, t.Name, filter)
	}
	c.Ground, c.rows = p.row.version(), []*catalogRow{p.row}
	if table != nil {
		c.Ground, c.rows = c.Ground+" t"+table.version(), append(c.rows, table)
	}
	if schema != nil {
		c.Ground, c.rows = c.Ground+" s"+schema.version(), append(c.rows, schema)
	}
	c.Ground += " c" + layout.version
	listed := table != nil
	for _, child := range layout.children {
		if childFilter, sent := p.filters[child.Name]; !sent || childFilter != "" {
			return c, errclass.Configuration.Problem(repair.ReasonPublicationShape,
				"publication %q does not include all rows of %s, which inherits from %s, so delivery cannot be proven; outbox-relay -check prints the repair",
				p.name, child.Name, t.Name)
		}
		listed = listed && p.tables[child.OID] != nil
		for _, row := range []*catalogRow{p.tables[child.OID], p.schemas[child.schema]} {
			if row != nil && row != schema {
				c.Ground, c.rows = c.Ground+" i"+row.version(), append(c.rows, row)
			}
		}
	}
	c.Unverifiable = p.unverifiable(c.rows, listed)
	return c, nil
}

// filter returns the row filters that apply to a table, and whether PostgreSQL lists it or all of its leaves as published.
func (p *Publication) filter(layout *Layout) (filter string, sent bool) {
	if filter, sent = p.filters[layout.name]; sent {
		return filter, true
	}
	var filters []string
	for _, leaf := range layout.leafNames {
		if filter, sent = p.filters[leaf]; !sent {
			return "", false
		}
		filters = append(filters, filter)
	}
	slices.Sort(filters)
	return strings.Join(slices.Compact(filters), " or "), true
}

// unverifiable returns Coverage.Unverifiable. listed reports that the publication names the table itself.
func (p *Publication) unverifiable(rows []*catalogRow, listed bool) string {
	for _, row := range rows {
		if column := row.unknownColumn(); column != "" {
			return "uses a feature that this version of the pruner does not know (catalog column " + column + ")"
		}
	}
	switch {
	case p.serverVersion >= exceptVersion && p.row.isSet("puballtables"):
		return "is FOR ALL TABLES, and since PostgreSQL 19 an EXCEPT list can omit a table for a while without a trace"
	case p.serverVersion >= unknownVersion && !listed:
		return "does not name the table, and this version of PostgreSQL may have ways to omit it that the pruner does not know"
	}
	return ""
}
