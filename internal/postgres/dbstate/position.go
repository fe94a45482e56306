package dbstate

import (
	"context"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
)

// Position is the column that numbers a table's rows, with the sequence that it owns.
type Position struct {
	Column    string
	Type      string // "" if the table has no such column
	NotNull   bool
	Identity  bool // writers need no privilege on the sequence
	Generated bool // GENERATED ALWAYS AS IDENTITY

	Sequence      string // quoted, with its schema; "" if the column owns none
	SequenceOID   uint32
	Automatic     bool   // an INSERT draws the value from a sequence
	OtherSequence string // that the default uses instead of Sequence, or ""
	Cache         int64
	Increment     int64
	Readable      bool // the role has SELECT on the sequence

	Indexed      bool
	InvalidIndex string // left behind by an interrupted concurrent build, unless Indexed; quoted, or ""
}

// joinSequenceSQL adds the sequence q that column a owns, and its best index x. It reads the catalog by key, because
// outdated statistics lead to plans for a join that are quadratic in the number of tables.
const joinSequenceSQL = `LEFT JOIN LATERAL (SELECT s.* FROM pg_catalog.pg_depend d JOIN pg_catalog.pg_sequence s ON s.seqrelid = d.objid
	WHERE d.classid = 'pg_class'::regclass AND d.refclassid = 'pg_class'::regclass AND d.refobjid = a.attrelid AND d.refobjsubid = a.attnum
	LIMIT 1) q ON true
	LEFT JOIN LATERAL (SELECT indexrelid, indisvalid FROM pg_catalog.pg_index
		WHERE indrelid = a.attrelid AND indkey[0] = a.attnum AND indpred IS NULL ORDER BY indisvalid DESC LIMIT 1) x ON true`

func qualifiedSQL(oid string) string {
	return "(SELECT relnamespace::regnamespace || '.' || quote_ident(relname) FROM pg_catalog.pg_class WHERE oid = " + oid + ")"
}

const ofDefault = `FROM pg_catalog.pg_attrdef WHERE adrelid = a.attrelid AND adnum = a.attnum`

// OtherSequenceSQL is Position.OtherSequence for column a (a row of pg_attribute), given the oid of the sequence that it owns.
func OtherSequenceSQL(owned string) string {
	return `coalesce(CASE WHEN a.atthasdef THEN (SELECT max(` + qualifiedSQL("d.refobjid") + `) FROM pg_catalog.pg_depend d
		WHERE d.classid = 'pg_attrdef'::regclass AND d.objid = (SELECT oid ` + ofDefault + `)
			AND d.refclassid = 'pg_class'::regclass AND d.refobjid <> a.attrelid
		HAVING NOT bool_or(d.refobjid = ` + owned + `)) END, '')`
}

func (p *Position) selectInto(l *selectList) {
	l.add(&p.Type, "coalesce(format_type(a.atttypid, NULL), '')")
	l.flag(&p.NotNull, "a.attnotnull")
	l.flag(&p.Identity, "a.attidentity <> ''")
	l.flag(&p.Generated, "a.attidentity = 'a'")
	l.add(&p.Sequence, "coalesce("+qualifiedSQL("q.seqrelid")+", '')")
	l.add(&p.SequenceOID, "coalesce(q.seqrelid, 0)")
	l.flag(&p.Automatic, `CASE WHEN a.attidentity <> '' THEN true WHEN a.attgenerated = '' THEN
		(SELECT pg_get_expr(adbin, 0) LIKE 'nextval(%' `+ofDefault+`) END`)
	l.add(&p.OtherSequence, OtherSequenceSQL("q.seqrelid"))
	l.add(&p.Cache, "coalesce(q.seqcache, 0)")
	l.add(&p.Increment, "coalesce(q.seqincrement, 0)")
	l.flag(&p.Readable, "has_sequence_privilege(q.seqrelid, 'SELECT')")
	l.flag(&p.Indexed, "x.indisvalid")
	l.add(&p.InvalidIndex, "coalesce(CASE WHEN NOT x.indisvalid THEN "+qualifiedSQL("x.indexrelid")+" END, '')")
}

// Defect is something that a position column lacks.
type Defect int

// The defects. One statement fixes each of those from Cached on; the earlier ones need another column.
const (
	NoColumn      Defect = iota
	NotInteger           // its type is none of smallint, integer and bigint
	Smallint             // too small to number an outbox for long
	NoSequence           // it owns none
	NotAutomatic         // the application chooses the values
	WideIncrement        // the sequence does not increment by 1
	Cached
	OtherSequence
	Unreadable
	Nullable
	Unindexed
)

// Level is a use of the position, given as the defects that rule it out.
type Level []Defect

// The levels.
var (
	// ForSnapshot sorts rows, for which any sequence is better than the order of storage.
	ForSnapshot = Level{NoColumn, NoSequence}
	// ForPruning walks through a table in ranges of the column.
	ForPruning = Level{NoColumn, NotInteger}
	// ForProof compares a relay's progress with the sequence.
	ForProof = Level{NoColumn, NoSequence, Unreadable}
	// ForVerify takes the column for the order of the inserts.
	ForVerify = Level{NoColumn, NotInteger, NoSequence, WideIncrement, Cached}
	// ForSetup becomes ForRelay through the grant and the index that -setup adds.
	ForSetup = Level{NoColumn, NotInteger, Smallint, NoSequence, NotAutomatic, WideIncrement, Cached, OtherSequence, Nullable}
	// ForRelay is what polling and slot recovery need.
	ForRelay = slices.Concat(ForSetup, Level{Unreadable, Unindexed})
)

// UsablePositionSQL is ForSetup for scripts that run without the relay. It tells whether column o (a row of pg_attribute),
// which owns sequence q (a row of pg_sequence), can order events. It does not examine the column's default.
const UsablePositionSQL = `o.attnotnull AND o.atttypid IN ('int4'::regtype, 'int8'::regtype) AND q.seqincrement = 1 AND q.seqcache = 1`

func (p *Position) has(d Defect) bool {
	return [...]bool{
		NoColumn:      p.Type == "",
		NotInteger:    p.Type != "bigint" && p.Type != "integer" && p.Type != "smallint",
		Smallint:      p.Type == "smallint",
		NoSequence:    p.Sequence == "",
		NotAutomatic:  !p.Automatic,
		WideIncrement: p.Increment != 1,
		Cached:        p.Cache > 1,
		OtherSequence: p.OtherSequence != "",
		Unreadable:    !p.Readable,
		Nullable:      !p.NotNull,
		Unindexed:     !p.Indexed,
	}[d]
}

// Check returns the defects that rule out a level. A defect that needs another column is returned alone.
func (p *Position) Check(level Level) (defects []Defect) {
	for _, d := range level {
		switch {
		case !p.has(d):
		case d.NeedsColumn():
			return []Defect{d}
		default:
			defects = append(defects, d)
		}
	}
	return defects
}

// Meets reports whether the column has none of a level's defects.
func (p *Position) Meets(level Level) bool { return !slices.ContainsFunc(level, p.has) }

// NeedsColumn reports whether only another column fixes the defect.
func (d Defect) NeedsColumn() bool { return d < Cached }

// Explain returns a defect of the table's position as an error, with its SQL unless it needs another column.
// role has read the description.
func (t *Table) Explain(d Defect, role string) error {
	p := &t.Position
	column := "column " + p.Column + " of " + t.String()
	switch d {
	case NoColumn:
		return fmt.Errorf("%s has no column %s (%s)", t.Name, p.Column, repair.Option("table.field.position"))
	case NotInteger, Smallint:
		return fmt.Errorf("%s cannot order events: its type is %s, not bigint or integer", column, p.Type)
	case NoSequence, NotAutomatic:
		return fmt.Errorf("%s cannot order events: it is not a serial or identity column that owns its sequence", column)
	case WideIncrement:
		return fmt.Errorf("%s cannot order events: sequence %s increments by %d, as with ids that are allocated in advance",
			column, p.Sequence, p.Increment)
	case Cached:
		return repair.SQL(fmt.Errorf("sequence %s caches %d values per session, so events would be sent out of order", p.Sequence, p.Cache),
			repair.WithLockTimeout("ALTER SEQUENCE "+p.Sequence+" CACHE 1"))
	case OtherSequence:
		return repair.SQL(
			fmt.Errorf("%s owns sequence %s, but its default uses %s, so reused positions would go unnoticed", column, p.Sequence, p.OtherSequence),
			repair.WithLockTimeout("ALTER SEQUENCE "+p.Sequence+" OWNED BY NONE; "+
				"ALTER SEQUENCE "+p.OtherSequence+" OWNED BY "+pgsession.Quote(t.Schema, t.Table, p.Column)))
	case Unreadable:
		return repair.SQLOrSetup(repair.PreparesTable, fmt.Errorf("role %s lacks SELECT on sequence %s", role, p.Sequence),
			repair.GrantSequence("SELECT", p.Sequence, role))
	case Nullable:
		return repair.SQL(fmt.Errorf("%s is nullable, and rows without a position would be missed", column),
			repair.WithLockTimeout("ALTER TABLE "+t.SQL()+" ALTER COLUMN "+pgsession.Quote(p.Column)+" SET NOT NULL"))
	default:
		cause := fmt.Errorf("%s has no valid index on %s, so every poll would scan the table", t.Name, p.Column)
		if t.Kind == Partitioned {
			cause = fmt.Errorf("%w; writers of a partitioned table wait while it is indexed", cause)
		} else if p.InvalidIndex != "" {
			cause = fmt.Errorf("%w; unless it is still being built, remove the invalid one with DROP INDEX CONCURRENTLY %s", cause, p.InvalidIndex)
		}
		return repair.SQLOrSetup(repair.PreparesTable, cause, repair.CreateIndex(t.SQL(), p.Column, t.Kind == Partitioned))
	}
}

// PositionCandidates returns the columns of each table that meet ForSetup, in their order.
func PositionCandidates(ctx context.Context, conn *pgx.Conn, tables []uint32) (map[uint32][]string, error) {
	var oid uint32
	var p Position
	var list selectList
	list.add(&oid, "a.attrelid")
	list.add(&p.Column, "a.attname::text")
	p.selectInto(&list)
	candidates := map[uint32][]string{}
	err := On(conn)(ctx, list.dst, func() error {
		if p.Meets(ForSetup) {
			candidates[oid] = append(candidates[oid], p.Column)
		}
		return nil
	}, list.sql()+`FROM pg_catalog.pg_attribute a `+joinSequenceSQL+`
		WHERE a.attrelid = ANY ($1::oid[]) AND a.attnum > 0 AND (a.atthasdef OR a.attidentity <> '') AND q.seqrelid IS NOT NULL
		ORDER BY a.attnum`, tables)
	if err != nil {
		return nil, fmt.Errorf("look for a serial or identity column: %w", err)
	}
	return candidates, nil
}

// CommonPosition returns a column that meets ForSetup in all the tables, or "".
func CommonPosition(ctx context.Context, conn *pgx.Conn, tables []uint32) (string, error) {
	candidates, err := PositionCandidates(ctx, conn, tables)
	if err != nil || len(tables) == 0 {
		return "", err
	}
	for _, column := range candidates[tables[0]] {
		if !slices.ContainsFunc(tables, func(oid uint32) bool { return !slices.Contains(candidates[oid], column) }) {
			return column, nil
		}
	}
	return "", nil
}
