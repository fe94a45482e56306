package provision

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/schema"
)

// readColumns describes the selected tables that no earlier setup has accepted.
func (f *Facts) readColumns(ctx context.Context, conn *pgx.Conn, c *Config) error {
	unknown := slices.DeleteFunc(slices.Clone(f.outboxes), func(t *table) bool { return f.hasRow(t.OID) || t.HasMark(c.Script.Name) })
	if len(unknown) == 0 {
		return nil
	}
	shapes := make(map[uint32]*schema.Relation, len(unknown))
	for _, t := range unknown {
		t.shape = &schema.Relation{OID: t.OID, Namespace: t.Schema, Name: t.Table.Table, ReplicaIdentity: t.ReplicaIdentity}
		shapes[t.OID] = t.shape
	}
	err := dbstate.ReadColumns(ctx, conn, oidsOf(unknown), func(a dbstate.Attribute) {
		shapes[a.Table].Columns = append(shapes[a.Table].Columns, a.Column)
	})
	if err != nil {
		return err
	}
	types := dbstate.NewTypes(dbstate.On(conn))
	for _, t := range unknown {
		if err := types.Describe(ctx, t.shape); err != nil {
			return err
		}
	}
	return nil
}

// checkColumns rejects the existing tables whose rows the relay could not route. A pattern may match a table
// of another program, which the setup must not alter, grant or publish.
func (p *planner) checkColumns() error {
	var errs []error
	for _, t := range p.outboxes {
		if err := p.routable(t); err != nil {
			errs = append(errs, fmt.Errorf("%w\nIf %s is not an outbox, leave it out of %s. Otherwise correct the column options, "+
				"which outbox-relay -check suggests if its %s has a role that can log in",
				err, t, repair.Option("table.include.list"), repair.Option("database.url")))
		}
	}
	return errors.Join(errs...)
}

// routable returns why the options would not fit a table after its setup.
func (c *Config) routable(t *table) error {
	if t.shape == nil || c.Routable == nil {
		return nil
	}
	if t.hasPosition() || !c.AddPosition {
		return c.Routable(t.shape)
	}
	if err := c.Routable(c.Script.WithPosition(t.shape)); err != nil {
		return cmp.Or(c.Routable(t.shape), err) // the message lists the columns, and the table has no position yet
	}
	return nil
}

// CommentOnUnfit returns an SQL comment for a script, with a warning for each selected table that -setup would reject for its columns.
func CommentOnUnfit(ctx context.Context, conn *pgx.Conn, c *Config) (string, error) {
	var f Facts
	if err := f.readTables(ctx, conn, c); err != nil {
		return "", err
	}
	if err := f.readColumns(ctx, conn, c); err != nil {
		return "", err
	}
	return c.commentOnUnfit(f.outboxes), nil
}

func (c *Config) commentOnUnfit(tables []*table) (comment string) {
	for _, t := range tables {
		if c.routable(t) != nil {
			comment += fmt.Sprintf("-- Warning: this script changes %q, whose columns do not fit the options. "+
				"If it is not an outbox, leave it out of table.include.list.\n", t.String())
		}
	}
	return comment
}
