package replication

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/pgsession"
	"github.com/outbox-relay/outbox-relay/schema"
)

// firstUserOID is where the OIDs of what users and extensions create begin
// (PostgreSQL: FirstNormalObjectId).
const firstUserOID = 16384

// describeTimeout bounds a look into the catalog: the stream stands meanwhile.
const describeTimeout = 10 * time.Second

// restedTimeout bounds the first try, on a connection that may have died of idleness.
const restedTimeout = 2 * time.Second

var errRested = errors.New("there is no connection")

// Describe completes a Relation with what pgoutput does not send: which columns
// are NOT NULL or in the primary key, their defaults, and types that are not
// built in. As in Debezium this is the catalog's state now, which may be newer
// than the rows; a column or table that is gone keeps its zero values. It must be
// called from the Stream's goroutine.
func (s *Stream) Describe(ctx context.Context, rel *schema.Relation) error {
	ctx, cancel := context.WithTimeout(ctx, describeTimeout)
	defer cancel()
	err := errRested
	if s.sql != nil {
		first, cancel := context.WithTimeout(ctx, restedTimeout)
		err = s.describe(first, rel)
		cancel()
	}
	if err != nil && ctx.Err() == nil {
		s.closeSQL()
		err = s.describe(ctx, rel)
	}
	if err != nil {
		s.closeSQL()
		return fmt.Errorf("look up the columns of %s: %w", rel, err)
	}
	return nil
}

func (s *Stream) describe(ctx context.Context, rel *schema.Relation) error {
	if err := s.dial(ctx); err != nil {
		return err
	}
	if err := describeColumns(ctx, s.sql, rel); err != nil {
		return err
	}
	return NewTypes(s.sql).Describe(ctx, rel)
}

// dial opens the ordinary connection again if it was given up.
func (s *Stream) dial(ctx context.Context) (err error) {
	if s.sql == nil {
		s.sql, err = s.cfg.Dial(ctx)
	}
	return err
}

func (s *Stream) closeSQL() {
	CloseSQL(s.sql) //nolint:errcheck // nothing depends on it
	s.sql = nil
}

// describeColumns completes the columns that rel has.
func describeColumns(ctx context.Context, conn *pgx.Conn, rel *schema.Relation) error {
	found := make(map[string]Attribute)
	if err := EachColumn(ctx, conn, []uint32{rel.OID}, func(a Attribute) { found[a.Name] = a }); err != nil {
		return err
	}
	for i := range rel.Columns {
		col := &rel.Columns[i]
		a := found[col.Name]
		col.Primary, col.NotNull, col.Default = a.Primary, a.NotNull, schema.DefaultText(col, a.expression)
	}
	return nil
}

// Attribute is a column as the catalog has it. Its Type is not looked up.
type Attribute struct {
	schema.Column
	Table      uint32
	Generated  bool
	expression string // of its default
}

// EachColumn looks up the columns of tables, in their order.
func EachColumn(ctx context.Context, conn *pgx.Conn, tables []uint32, do func(Attribute)) error {
	// The text of a default depends on the session settings.
	return pgsession.Ensure(ctx, conn, func() error { return queryColumns(ctx, conn, tables, do) })
}

func queryColumns(ctx context.Context, conn *pgx.Conn, tables []uint32, do func(Attribute)) error {
	var a Attribute
	return EachRow(ctx, conn, []any{&a.Table, &a.Name, &a.TypeOID, &a.TypeMod, &a.TypeName, &a.NotNull, &a.Generated, &a.expression, &a.Primary}, func() error {
		a.Default = schema.DefaultText(&a.Column, a.expression)
		do(a)
		return nil
	}, `SELECT a.attrelid, a.attname::text, a.atttypid, a.atttypmod, CASE WHEN y.oid >= $2::oid THEN n.nspname || '.' || y.typname ELSE '' END,
			a.attnotnull, a.attgenerated <> '', CASE WHEN a.attgenerated = '' THEN coalesce(pg_catalog.pg_get_expr(d.adbin, d.adrelid), '') ELSE '' END,
			EXISTS (SELECT FROM pg_catalog.pg_index i WHERE i.indrelid = a.attrelid AND i.indisprimary AND a.attnum = ANY (i.indkey))
		FROM pg_catalog.pg_attribute a JOIN pg_catalog.pg_type y ON y.oid = a.atttypid JOIN pg_catalog.pg_namespace n ON n.oid = y.typnamespace
			LEFT JOIN pg_catalog.pg_attrdef d ON d.adrelid = a.attrelid AND d.adnum = a.attnum
		WHERE a.attrelid = ANY ($1) AND a.attnum > 0 AND NOT a.attisdropped ORDER BY a.attrelid, a.attnum`, tables, uint32(firstUserOID))
}

// catalogType is a row of pg_type.
type catalogType struct {
	name   string
	kind   byte
	elem   uint32 // of an array; 0 otherwise
	base   uint32 // of a domain; 0 otherwise
	mod    int32  // modifier of a domain's base type
	labels []string
}

// Types looks types up that are not built in, each once.
type Types struct {
	conn  *pgx.Conn
	known map[uint32]*catalogType
}

// NewTypes makes a Types that knows none yet.
func NewTypes(conn *pgx.Conn) *Types {
	return &Types{conn: conn, known: make(map[uint32]*catalogType)}
}

// Describe completes the types of a table's columns; nil has none.
func (c *Types) Describe(ctx context.Context, rel *schema.Relation) error {
	for i := 0; rel != nil && i < len(rel.Columns); i++ {
		if err := c.fill(ctx, &rel.Columns[i]); err != nil {
			return err
		}
	}
	return nil
}

// fill sets the column's Type if it has one of the catalog's.
func (c *Types) fill(ctx context.Context, col *schema.Column) error {
	if col.TypeOID < firstUserOID {
		return nil
	}
	t, err := c.find(ctx, col.TypeOID)
	if err != nil || t == nil {
		return err
	}
	info := &schema.TypeInfo{Name: t.name, Kind: t.kind, Labels: t.labels}
	if t.elem != 0 {
		info.Elem = &schema.Column{Name: col.Name, TypeOID: t.elem, TypeMod: col.TypeMod}
		err = c.fill(ctx, info.Elem)
	}
	if t.base != 0 && err == nil {
		info.Base = &schema.Column{Name: col.Name, TypeOID: t.base, TypeMod: t.mod}
		err = c.fill(ctx, info.Base)
	}
	col.Type = info
	return err
}

func (c *Types) find(ctx context.Context, oid uint32) (*catalogType, error) {
	if t, ok := c.known[oid]; ok {
		return t, nil
	}
	t := new(catalogType)
	var kind string
	err := c.conn.QueryRow(ctx, `SELECT typname::text, typtype::text, CASE WHEN typcategory = 'A' THEN typelem ELSE 0 END, typbasetype, typtypmod,
			coalesce((SELECT array_agg(enumlabel::text ORDER BY enumsortorder) FROM pg_catalog.pg_enum WHERE enumtypid = t.oid), '{}')
		FROM pg_catalog.pg_type t WHERE oid = $1`, oid).Scan(&t.name, &kind, &t.elem, &t.base, &t.mod, &t.labels)
	if errors.Is(err, pgx.ErrNoRows) {
		t, err = nil, nil
	}
	if err != nil {
		return nil, err
	}
	if t != nil {
		t.kind = kind[0]
	}
	c.known[oid] = t
	return t, nil
}

// DescribeTable makes the Relation that a publication of the whole table would announce,
// completed as Describe does it.
func DescribeTable(ctx context.Context, conn *pgx.Conn, oid uint32) (*schema.Relation, error) {
	rel := &schema.Relation{OID: oid}
	var identity string
	err := conn.QueryRow(ctx, `SELECT n.nspname::text, c.relname::text, c.relreplident::text FROM pg_catalog.pg_class c
		JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace WHERE c.oid = $1`, oid).Scan(&rel.Namespace, &rel.Name, &identity)
	if err != nil {
		return nil, fmt.Errorf("look up table %d: %w", oid, err)
	}
	rel.ReplicaIdentity = identity[0]
	err = EachColumn(ctx, conn, []uint32{oid}, func(a Attribute) {
		if !a.Generated {
			rel.Columns = append(rel.Columns, a.Column)
		}
	})
	if err == nil {
		err = NewTypes(conn).Describe(ctx, rel)
	}
	if err != nil {
		return nil, fmt.Errorf("look up the columns of %s: %w", rel, err)
	}
	return rel, nil
}
