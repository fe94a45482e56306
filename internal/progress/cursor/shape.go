package cursor

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/schema"
)

// Shape has the columns that polling reads from a table, and those that it omits.
type Shape struct {
	Relation *schema.Relation
	Omitted  dbstate.Omitted
}

// Shapes gives polled rows the generated columns that a publication's stream would have.
type Shapes struct {
	conn        *pgx.Conn
	types       *dbstate.Types
	unread      string // the publication's name, until a table needs it
	publication *dbstate.Publication
}

// NewShapes returns Shapes that cache what they read. If publication is "", they omit all generated columns.
func NewShapes(conn *pgx.Conn, publication string) *Shapes {
	return &Shapes{conn: conn, types: dbstate.NewTypes(dbstate.On(conn)), unread: publication}
}

// Of returns the shape of a table. listed is the same table, as dbstate.Relations has returned it.
func (s *Shapes) Of(ctx context.Context, t *Table, listed dbstate.Relation) (shape Shape, err error) {
	if hasGenerated := len(t.attributes) > len(t.Columns); hasGenerated && s.unread != "" {
		if s.publication, err = dbstate.ReadPublication(ctx, s.conn, s.unread); err != nil {
			return Shape{}, err
		}
		s.unread = ""
	}
	entry := s.publication.Entry(listed)
	shape.Relation = &schema.Relation{OID: t.Origin.Table, Namespace: t.Name.Schema, Name: t.Name.Table, ReplicaIdentity: t.ReplicaIdentity}
	for _, a := range t.attributes {
		if entry.Omits(a) {
			shape.Omitted = append(shape.Omitted, a.Column)
		} else {
			shape.Relation.Columns = append(shape.Relation.Columns, a.Column)
		}
	}
	if err := s.types.Describe(ctx, shape.Relation); err != nil {
		return Shape{}, fmt.Errorf("look up the types of %s: %w", shape.Relation, err)
	}
	return shape, nil
}
