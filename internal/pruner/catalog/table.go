package catalog

import (
	"context"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/internal/progress/cursor"
	"github.com/outbox-relay/outbox-relay/internal/pruner/install"
)

// Relation is a table, or something that could be mistaken for one.
type Relation struct {
	dbstate.Name
	OID uint32
}

// ListRelations returns the database's tables, views and foreign tables, ordered by name.
func ListRelations(ctx context.Context, conn *pgx.Conn) (all []Relation, err error) {
	relations, err := dbstate.Relations(ctx, dbstate.On(conn))
	for _, r := range relations {
		all = append(all, Relation{Name: r.Name, OID: r.OID})
	}
	return all, err
}

// Table is a table that is pruned.
type Table struct {
	Relation
	IsTable     bool // it is not a view or a foreign table
	Partitioned bool // it has partitions
	Owner       string
	OwnerMember bool // this role can SET ROLE to the owner
	RowSecurity bool // policies apply to this role
	HasPosition bool
	HasPayload  bool
	// PositionIndexed reports that the position is never NULL, comes from a sequence, and has an index.
	PositionIndexed bool

	state    *dbstate.Table
	numbered *cursor.Table // see Progress.Describe
}

// Columns names the columns that ReadTables looks for.
type Columns struct {
	Position string
	Payload  string
}

// ReadTables describes those of the relations that still exist, by OID.
func ReadTables(ctx context.Context, conn *pgx.Conn, oids []uint32, columns Columns) (map[uint32]*Table, error) {
	relations := make([]dbstate.Relation, len(oids))
	for i, oid := range oids {
		relations[i].OID = oid
	}
	described, err := dbstate.Describe(ctx, conn, relations, dbstate.Details{Position: columns.Position, Access: true, Columns: true})
	tables := make(map[uint32]*Table, len(described))
	for _, t := range described {
		tables[t.OID] = &Table{
			Relation:    Relation{Name: t.Name, OID: t.OID},
			IsTable:     t.IsTable(),
			Partitioned: t.Kind == dbstate.Partitioned,
			Owner:       t.Access.Owner,
			OwnerMember: t.Access.OwnerMember,
			RowSecurity: t.RowSecurity,
			HasPosition: t.Position.Meets(dbstate.ForPruning),
			HasPayload:  slices.Contains(t.Columns, columns.Payload),
			state:       t,

			PositionIndexed: t.Position.Meets(dbstate.ForSetup) && t.Position.Indexed,
		}
	}
	return tables, err
}

// HasMark reports whether the setup of a relay has recorded its name in the table's comment.
func (t *Table) HasMark(relay string) bool { return t.state.HasMark(relay) }

// HasColumn reports whether the table has a column of that name.
func (t *Table) HasColumn(name string) bool { return slices.Contains(t.state.Columns, name) }

// Check fails unless role, which has read the table's description, can prune it.
func (t *Table) Check(role string) error {
	switch s := t.state; {
	case !t.IsTable:
		return errclass.Configuration.Problem(repair.ReasonTableKind, "%s is not a table", t.Name)
	case !s.Usage || !s.Select || !s.Access.Delete:
		return denied(fmt.Errorf("permission denied to prune %s", t.Name),
			repair.GrantSchema(t.Schema, role), repair.GrantTable(install.TablePrivileges, t.SQL(), role))
	case s.RowSecurity && !s.Access.HasPolicy:
		return hidden(fmt.Errorf("row-level security hides all rows of %s from this role", t.Name), role)
	}
	return nil
}

// CheckPositions fails unless role can read the table's sequence and all of its rows.
func (t *Table) CheckPositions(role string) error {
	position := &t.state.Position
	switch defects := position.Check(dbstate.ForProof); {
	case slices.Contains(defects, dbstate.Unreadable):
		return denied(fmt.Errorf("permission denied for the position sequence of %s", t.Name),
			repair.GrantSequence(install.SequencePrivileges, position.Sequence, role))
	case len(defects) > 0:
		return errclass.Configuration.Problem("progress",
			"table %s has no serial or identity column %q; set %s as in the relay",
			t.Name, position.Column, repair.Option("table.field.position"))
	case t.RowSecurity:
		return hidden(fmt.Errorf("row-level security may hide undelivered rows of %s from this role", t.Name), role)
	}
	return nil
}

func denied(cause error, statements ...string) error {
	return errclass.Configuration.Problem(repair.ReasonPrivilege, "%w", repair.SQL(cause, statements...))
}

func hidden(cause error, role string) error {
	return errclass.Configuration.Problem(repair.ReasonPrivilege, "%w", repair.BypassRLS(cause, role))
}
