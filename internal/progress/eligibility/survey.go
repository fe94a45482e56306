// Package eligibility finds a relay's outbox tables, and says which of them can be polled or checkpointed and
// how to repair the others.
package eligibility

import (
	"context"
	"errors"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/progress"
)

// Result sorts the outbox tables by whether they can be tracked.
type Result struct {
	All   []*Table
	Ready []*Table
	// Problems explains the tables that are not ready, and the progress rows of tables that the
	// options no longer select. It is nil if there are none.
	Problems error
	// ProblemsOf has the part of Problems that concerns each table, by its OID.
	ProblemsOf map[uint32][]error
	// Dropped explains the progress rows of tables that no longer exist. They keep nothing from working.
	Dropped error

	hasRetiredTable bool // a progress row belongs to a table that is dropped or no longer selected
}

// Outboxes checks all outbox tables, and locks none of them. It fails if no table matches the options.
func Outboxes(ctx context.Context, conn *pgx.Conn, c *progress.Config) (survey *Result, err error) {
	if err := refuseStandby(ctx, conn); err != nil {
		return nil, err
	}
	tables, err := Find(ctx, conn, c)
	if err != nil {
		return nil, err
	}
	if len(tables) == 0 {
		return nil, noTable(ctx, conn, c)
	}
	access, err := progress.ReadAccess(ctx, conn, c.Progress, "")
	if err != nil {
		return nil, err
	}
	role := conn.Config().User
	var stored storedTables
	denied := access.Check(progress.ToWrite)
	if access.Exists && denied == nil {
		if stored, err = addProgress(ctx, conn, c, tables); err != nil {
			return nil, err
		}
	}

	survey = &Result{All: tables, ProblemsOf: make(map[uint32][]error), hasRetiredTable: stored.dropped || stored.orphans != nil}
	problems := []error{denied}
	for _, t := range tables {
		var wrong []error
		if denied == nil {
			missing := checkSetUp(ctx, conn, c, t)
			if t.Mode == "" {
				missing = survey.WarnIfReplacing(missing)
			}
			wrong = append(wrong, missing)
		}
		wrong = append(wrong, cautionIfColumnChanged(ctx, conn, c, t, checkTable(c, t, role))...)
		if denied == nil && errors.Join(wrong...) == nil {
			survey.Ready = append(survey.Ready, t)
		}
		survey.ProblemsOf[t.OID] = slices.DeleteFunc(wrong, func(err error) bool { return err == nil })
		problems = append(problems, survey.ProblemsOf[t.OID]...)
	}
	for _, orphan := range stored.orphans {
		problems = append(problems, orphanedRow(ctx, conn, c, orphan))
	}
	if err := errors.Join(problems...); err != nil {
		survey.Problems = progress.Misconfigured(err)
	}
	if stored.dropped {
		survey.Dropped = progress.Misconfigured(progress.StoreOf(c).DroppedRows())
	}
	return survey, nil
}

// storedTables is what the progress table says besides the progress of the outbox tables.
type storedTables struct {
	orphans []progress.Listing // exist, but are not outbox tables
	dropped bool               // some table no longer exists
}

// addProgress completes the tables with their progress rows.
func addProgress(ctx context.Context, conn *pgx.Conn, c *progress.Config, tables []*Table) (stored storedTables, err error) {
	byOID := make(map[uint32]*Table, len(tables))
	for _, t := range tables {
		byOID[t.OID] = t
	}
	rows, err := progress.StoreOf(c).List(ctx, conn)
	for _, row := range rows {
		switch t := byOID[row.OID]; {
		case t != nil:
			t.Mode, t.Done, t.Gaps, t.Fresh, t.Owner = row.Mode, row.Done, row.Gaps, row.Fresh, row.Owner
			t.SkipsRows = row.SkipsRows
		case row.Dropped:
			stored.dropped = true
		default:
			stored.orphans = append(stored.orphans, row)
		}
	}
	return stored, err
}
