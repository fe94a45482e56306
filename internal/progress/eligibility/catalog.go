package eligibility

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/internal/progress"
)

// Table is an outbox table, with a summary of its progress row.
type Table struct {
	dbstate.Table

	Mode  string // "" if there is no row
	Done  int64
	Gaps  int64 // positions in them
	Fresh bool
	Owner string // of the lease

	SkipsRows bool // see progress.Durable.SkipsRows
}

// MayHaveRowsUpTo is MayHaveRows for the rows up to a position. Without a usable position column, every row counts.
func (t *Table) MayHaveRowsUpTo(ctx context.Context, conn *pgx.Conn, column string, last int64) (bool, error) {
	if !t.Position.Meets(dbstate.ForSetup) {
		return t.MayHaveRows(ctx, conn, dbstate.AnyRow)
	}
	return t.MayHaveRows(ctx, conn, fmt.Sprintf("%s <= %d", pgsession.Quote(column), last))
}

// Hazards returns the ways in which the table can lose rows before they are polled, with their repairs.
func (t *Table) Hazards() (hazards []error) {
	var setLogged []string
	if t.Unlogged {
		setLogged = append(setLogged, repair.SetLogged(t.SQL()))
	}
	for _, m := range t.Members {
		if m.Unlogged {
			setLogged = append(setLogged, repair.SetLogged(m.SQL()))
		}
	}
	if len(setLogged) > 0 {
		hazards = append(hazards, repair.SQL(
			errors.New("the outbox or one of its partitions is UNLOGGED, so a PostgreSQL crash or failover loses its undelivered events"), setLogged...))
	}
	if key := t.Cascade; key.Name != "" {
		hazards = append(hazards, repair.SQL(
			fmt.Errorf("foreign key %s has ON DELETE CASCADE, so deleting a referenced row deletes events that may not have been polled", key.Name),
			repair.WithLockTimeout("ALTER TABLE "+key.Table.SQL()+" DROP CONSTRAINT "+pgsession.Quote(key.Name))))
	}
	return hazards
}

// Find returns the outbox tables, without their progress.
func Find(ctx context.Context, conn *pgx.Conn, c *progress.Config) ([]*Table, error) {
	found, err := progress.Outboxes(ctx, conn, c, dbstate.Details{Position: c.Position, Cascade: true})
	if err != nil {
		return nil, err
	}
	tables := make([]*Table, len(found))
	for i, t := range found {
		tables[i] = &Table{Table: *t}
	}
	return tables, nil
}

// refuseStandby keeps a relay that met a standby, as it happens after a failover,
// trying: it finds the primary when the address leads there.
func refuseStandby(ctx context.Context, conn *pgx.Conn) error {
	var standby bool
	if err := conn.QueryRow(ctx, `SELECT pg_is_in_recovery()`).Scan(&standby); err != nil {
		return fmt.Errorf("check whether the server is a standby: %w", err)
	}
	if standby {
		return &errclass.Problem{Class: errclass.Transient, Reason: repair.ReasonStandby, Err: errors.New("connected to a standby, where progress cannot be recorded; " +
			"add target_session_attrs=read-write to the connection string, or point the pooler at the primary")}
	}
	return nil
}
