package dbstate

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
)

// A publication that the relay creates carries one of these comments. While it says that no slot was created, none can have been lost.
const (
	CommentNoSlot = "outbox-relay: no slot yet"
	CommentSlot   = "outbox-relay: read through slot " // followed by the slot's name
)

// The first versions of PostgreSQL with a feature of publications.
const (
	filterMajor    = 15 // row filters, column lists and whole schemas
	generatedMajor = 18
	exceptMajor    = 19
)

// Publication is a publication with its scope.
type Publication struct {
	Name          string
	AllTables     bool
	AllSequences  bool
	Inserts       bool
	Updates       bool
	NeedsIdentity bool // it publishes updates or deletes
	ViaRoot       bool
	Owned         bool // by the session's role
	Comment       string
	Age           int64 // in transactions, since it was created or altered; a table or comment does not count

	generated bool // it publishes stored generated columns
	schemas   []string
	named     map[uint32]bool
	excepted  map[uint32]bool
	limits    map[uint32]limits
	listedBy  map[uint32]uint32 // the transaction that wrote a table's entry
}

// limits is what a publication leaves out of a table that it names.
type limits struct {
	Filter  string   `json:"filter"`
	Columns []string `json:"columns"` // nil for all
}

const limitsSQL = `(SELECT jsonb_object_agg(r.prrelid, jsonb_build_object('filter', pg_get_expr(r.prqual, r.prrelid),
		'columns', (SELECT array_agg(attname) FROM pg_catalog.pg_attribute WHERE attrelid = r.prrelid AND attnum = ANY (r.prattrs))))::text
	FROM pg_catalog.pg_publication_rel r WHERE r.prpubid = p.oid AND (r.prqual IS NOT NULL OR r.prattrs IS NOT NULL))`

// ReadPublication returns a publication, or nil if it does not exist.
func ReadPublication(ctx context.Context, conn *pgx.Conn, name string) (found *Publication, err error) {
	const relations = `ARRAY(SELECT prrelid FROM pg_catalog.pg_publication_rel WHERE prpubid = p.oid`
	p := Publication{Name: name}
	var listed, excepted []uint32
	limited, listedBy := "{}", "{}"
	var l selectList
	l.add(&p.AllTables, "p.puballtables")
	l.add(&p.Inserts, "p.pubinsert")
	l.add(&p.Updates, "p.pubupdate")
	l.add(&p.NeedsIdentity, "p.pubupdate OR p.pubdelete")
	l.add(&p.ViaRoot, "p.pubviaroot")
	l.flag(&p.Owned, "pg_has_role(p.pubowner, 'USAGE')")
	l.add(&p.Comment, "coalesce(obj_description(p.oid, 'pg_publication'), '')")
	l.add(&p.Age, AgeSQL("p.xmin"))
	l.add(&listed, relations+")")
	major := Major(conn.PgConn().ParameterStatus("server_version"))
	if major >= filterMajor {
		l.add(&limited, "coalesce("+limitsSQL+", '{}')")
		// An entry that is 2^31 transactions old predates every change in a slot, but its id would compare as a later one.
		l.add(&listedBy, `(SELECT coalesce(jsonb_object_agg(r.prrelid, r.xmin::text::int8), '{}')::text
			FROM pg_catalog.pg_publication_rel r WHERE r.prpubid = p.oid AND `+AgeSQL("r.xmin")+` < 2147483648)`)
		l.add(&p.schemas, `ARRAY(SELECT n.nspname::text FROM pg_catalog.pg_publication_namespace s
			JOIN pg_catalog.pg_namespace n ON n.oid = s.pnnspid WHERE s.pnpubid = p.oid)`)
	}
	if major >= generatedMajor {
		l.add(&p.generated, "p.pubgencols = 's'")
	}
	if major >= exceptMajor {
		l.add(&excepted, relations+" AND prexcept)")
		l.add(&p.AllSequences, "p.puballsequences")
	}
	err = On(conn)(ctx, l.dst, func() error {
		found, p.named, p.excepted = &p, setOf(listed), setOf(excepted)
		return errors.Join(json.Unmarshal([]byte(limited), &p.limits), json.Unmarshal([]byte(listedBy), &p.listedBy))
	}, l.sql()+"FROM pg_catalog.pg_publication p WHERE p.pubname = $1", name)
	if err != nil {
		return nil, fmt.Errorf("look up publication %q: %w", name, err)
	}
	return found, nil
}

func setOf(oids []uint32) map[uint32]bool {
	set := make(map[uint32]bool, len(oids))
	for _, oid := range oids {
		set[oid] = true
	}
	return set
}

// Slot returns the slot that a relay has recorded in the comment.
func (p *Publication) Slot() (name string, recorded bool) {
	name, recorded = strings.CutPrefix(p.Comment, CommentSlot)
	if !recorded {
		return "", false
	}
	return name, true
}

// Coverage is how the rows of a table reach a slot.
type Coverage int

// The coverages. Only Published is what the relay needs of an outbox.
const (
	Unpublished     Coverage = iota
	Excepted                 // by the EXCEPT clause of FOR ALL TABLES
	UnderAncestor            // it is a partition whose rows carry the name of a partitioned table
	UnderPartitions          // it is partitioned, and its rows carry the names of the partitions
	Published                // under its own name, as pg_publication_tables would list it
)

// Entry is what a publication says about one table.
type Entry struct {
	Coverage Coverage
	Named    bool   // by itself, in the list of tables or in EXCEPT
	Filter   string // the row filter, or ""

	columns   []string // nil without a column list
	generated bool
	listedBy  uint32 // 0 if the table cannot have a column list, or if its entry is older than any slot's changes
}

// Entry judges a relation from Relations. A nil publication publishes nothing.
func (p *Publication) Entry(r Relation) Entry {
	if p == nil {
		return Entry{}
	}
	e := Entry{Coverage: p.coverage(&r), Named: p.named[r.OID], generated: p.generated}
	if e.Coverage != Published {
		return e
	}
	e.listedBy = p.listedBy[r.OID]
	if !slices.Contains(p.schemas, r.Schema) { // which overrides the table's own entry
		e.Filter, e.columns = p.limits[r.OID].Filter, p.limits[r.OID].Columns
	}
	return e
}

func (p *Publication) coverage(r *Relation) Coverage {
	excepted, throughAncestor := p.excepted[r.OID], false
	for ancestor := r.parent; ancestor != nil; ancestor = ancestor.parent {
		excepted, throughAncestor = excepted || p.excepted[ancestor.OID], throughAncestor || p.includes(ancestor)
	}
	switch {
	case excepted:
		return Excepted
	case !r.IsTable() || r.Unlogged || !throughAncestor && !p.includes(r):
		return Unpublished
	case p.ViaRoot && throughAncestor:
		return UnderAncestor
	case !p.ViaRoot && r.Kind == Partitioned:
		return UnderPartitions
	}
	return Published
}

func (p *Publication) includes(r *Relation) bool {
	return !r.Unlogged && (p.AllTables || p.named[r.OID] || slices.Contains(p.schemas, r.Schema))
}

// Carries reports whether the stream has a column of the table, or would have it if the table were published.
func (e Entry) Carries(a Attribute) bool {
	if e.columns != nil {
		return slices.Contains(e.columns, a.Name)
	}
	return !a.Generated || a.stored && e.generated
}

// PublishedLate returns the tables that a publication names, and that an earlier transaction has created.
// Nothing rewrites the catalog rows of a table's system columns.
func PublishedLate(ctx context.Context, conn *pgx.Conn, publication string) (tables []uint32, _ error) {
	err := conn.QueryRow(ctx, `SELECT ARRAY(SELECT r.prrelid FROM pg_catalog.pg_publication p
		JOIN pg_catalog.pg_publication_rel r ON r.prpubid = p.oid
		JOIN pg_catalog.pg_attribute a ON a.attrelid = r.prrelid AND a.attname = 'tableoid'
		WHERE p.pubname = $1 AND NOT r.xmin = a.xmin)`, publication).Scan(&tables)
	if err != nil {
		return nil, fmt.Errorf("look up when the tables of publication %q were added: %w", publication, err)
	}
	return tables, nil
}
