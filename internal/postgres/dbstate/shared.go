package dbstate

import (
	"context"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"
)

// OtherSlots returns the names of all slots of the server except one, including those of standbys.
func OtherSlots(ctx context.Context, conn *pgx.Conn, own string) (names []string, _ error) {
	err := conn.QueryRow(ctx, `SELECT ARRAY(SELECT slot_name::text FROM pg_catalog.pg_replication_slots WHERE slot_name <> $1 ORDER BY 1)`, own).Scan(&names)
	if err != nil {
		return nil, fmt.Errorf("list the replication slots: %w", err)
	}
	return names, nil
}

// readsNoPublicationSQL is true for a slot whose plugin is known to ignore publications.
const readsNoPublicationSQL = `(plugin IN ('decoderbufs', 'wal2json', 'test_decoding'))`

// HasSlotWithoutPublication reports whether the database has a slot whose plugin ignores publications.
func HasSlotWithoutPublication(ctx context.Context, conn *pgx.Conn) (found bool, _ error) {
	err := conn.QueryRow(ctx, `SELECT EXISTS (SELECT FROM pg_catalog.pg_replication_slots
		WHERE database = current_database() AND `+readsNoPublicationSQL+`)`).Scan(&found)
	if err != nil {
		return false, fmt.Errorf("list the replication slots: %w", err)
	}
	return found, nil
}

// SharedPublication is a publication that something other than the relay may read.
type SharedPublication struct {
	Name string

	scope Publication // it names only the tables that have no column list
}

// SharedPublications returns all publications of the database. It leaves out the relay's own only if the relay's slot is
// the database's only one that can read a publication, because PostgreSQL does not record which publications a slot is read through.
// It locks no table.
func SharedPublications(ctx context.Context, conn *pgx.Conn, ownSlot, ownPublication string) (all []SharedPublication, _ error) {
	const relations = `ARRAY(SELECT prrelid FROM pg_catalog.pg_publication_rel WHERE prpubid = p.oid AND `
	schemas, whole, except := `'{}'::text[]`, "true", "false"
	major := Major(conn.PgConn().ParameterStatus("server_version"))
	if major >= filterMajor {
		schemas, whole = `ARRAY(SELECT nspname::text FROM pg_catalog.pg_publication_namespace s
			JOIN pg_catalog.pg_namespace n ON n.oid = s.pnnspid WHERE s.pnpubid = p.oid)`, "prattrs IS NULL"
	}
	if major >= exceptMajor {
		except = "prexcept"
	}
	var p Publication
	var named, excepted []uint32
	err := On(conn)(ctx, []any{&p.Name, &p.AllTables, &p.schemas, &named, &excepted}, func() error {
		p.named, p.excepted = setOf(named), setOf(excepted)
		all, p = append(all, SharedPublication{Name: p.Name, scope: p}), Publication{}
		return nil
	}, `SELECT pubname::text, puballtables, `+schemas+`, `+relations+whole+`), `+relations+except+`) FROM pg_catalog.pg_publication p
		WHERE pubname <> $2 OR EXISTS (SELECT FROM pg_catalog.pg_replication_slots WHERE database = current_database() AND slot_name <> $1
			AND NOT `+readsNoPublicationSQL+`)
		ORDER BY 1`, ownSlot, ownPublication)
	if err != nil {
		return nil, fmt.Errorf("list the publications: %w", err)
	}
	return all, nil
}

// GetsNewTable reports whether a table that is created in a schema enters the publication by itself.
func (p *SharedPublication) GetsNewTable(schema string) bool {
	return p.scope.AllTables || slices.Contains(p.scope.schemas, schema)
}

// GetsNewColumn reports whether a column that is added to a table enters the publication, if only through a partition or a child.
func (p *SharedPublication) GetsNewColumn(t *Table) bool {
	if coverage := p.scope.coverage(&t.Relation); coverage != Unpublished {
		return coverage != Excepted
	}
	return slices.ContainsFunc(t.Members, func(m Member) bool { return p.scope.includes(&Relation{Name: m.Name, OID: m.OID}) })
}
