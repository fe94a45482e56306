package replication

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/schema"
)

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

// describeColumns completes the columns that rel has.
func describeColumns(ctx context.Context, conn *pgx.Conn, rel *schema.Relation) error {
	found := make(map[string]Attribute)
	if err := EachColumn(ctx, conn, []uint32{rel.OID}, func(a Attribute) { found[a.Name] = a }); err != nil {
		return err
	}
	for i := range rel.Columns {
		col := &rel.Columns[i]
		a := found[col.Name]
		col.Primary, col.NotNull, col.Default = a.Primary, a.NotNull, dbstate.DefaultIn(col, a)
	}
	return nil
}

// Attribute is a column as the catalog has it. Its Type is not looked up.
type Attribute = dbstate.Attribute

// Types looks types up that are not built in, each once.
type Types = dbstate.Types

// NewTypes makes a Types that knows none yet.
func NewTypes(conn *pgx.Conn) *Types { return dbstate.NewTypes(dbstate.On(conn)) }

// EachColumn looks up the columns of tables, in their order.
func EachColumn(ctx context.Context, conn *pgx.Conn, tables []uint32, do func(Attribute)) error {
	// The text of a default depends on the session settings.
	return pgsession.Ensure(ctx, conn, func(ctx context.Context) error { return dbstate.EachColumn(ctx, dbstate.On(conn), tables, do) })
}

// DescribeTable makes the Relation that a publication of the whole table would announce,
// completed as Describe does it.
func DescribeTable(ctx context.Context, conn *pgx.Conn, oid uint32) (*schema.Relation, error) {
	table, identity, err := dbstate.Lookup(ctx, conn, oid)
	if err != nil {
		return nil, err
	}
	rel := &schema.Relation{OID: oid, Namespace: table.Schema, Name: table.Table, ReplicaIdentity: identity}
	err = pgsession.Ensure(ctx, conn, func(ctx context.Context) error { return dbstate.AddColumns(ctx, dbstate.On(conn), rel) })
	if err != nil {
		return nil, fmt.Errorf("look up the columns of %s: %w", rel, err)
	}
	return rel, nil
}
