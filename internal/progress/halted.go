package progress

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/internal/progress/cursor"
	"github.com/outbox-relay/outbox-relay/internal/progress/pinnedsql"
)

func (s Store) ReusedPositions(t *cursor.Table, row *Row, reason string) error {
	procedure := repair.Procedure{
		Cause:   fmt.Errorf("polling is halted because positions are being reused: %s", reason),
		Details: []string{"The events wait in the table, and the application can keep writing"},
		Steps:   []repair.Step{repair.Run(resendReused, s.Repair(t, row)), repair.Do("Start the relay if it is not running")},
		Link:    "docs/polling.md#sequence-resets",
	}
	return procedure.Problem()
}

// CheckHalted returns an error with the repair of each halted table. With predict, that includes the
// tables that a relay would halt.
func (s Store) CheckHalted(ctx context.Context, conn *pgx.Conn, predict bool) error {
	if !predict {
		var halted bool
		sql := s.fill(`SELECT EXISTS (SELECT FROM $progress WHERE name = $1 AND lease_until = 'infinity')`)
		err := conn.QueryRow(ctx, sql, pgsession.Mode(conn, sql), s.Relay).Scan(&halted)
		if err != nil {
			return fmt.Errorf("read %s: %w", s.Table, err)
		}
		if !halted {
			return nil
		}
	}
	rows, err := s.Load(ctx, conn)
	if err != nil {
		return err
	}
	var repairs []error
	for _, row := range rows {
		if row.Dropped || row.Halted == "" && (!predict || row.Mode != string(Polls)) {
			continue
		}
		// One transaction per table bounds the locks.
		err := pinnedsql.OnTable(ctx, conn, func(ctx context.Context) error {
			t, err := cursor.Describe(ctx, conn, s.Position, row.OID)
			if err != nil {
				return err
			}
			if row.Halted == "" {
				if err := s.Resume(ctx, conn, &row); err != nil {
					return err
				}
				_, reset, err := row.Check(ctx, conn, t)
				if err != nil || reset == nil || !reset.Mixed {
					return err
				}
				row.Halted = reset.Reason
			}
			repairs = append(repairs, s.ReusedPositions(t, &row, row.Halted))
			return nil
		})
		if err != nil && !pgsession.IsLockTimeout(err) { // a relay would poll the other tables
			return err
		}
	}
	if len(repairs) > 0 {
		return Misconfigured(errors.Join(repairs...))
	}
	return nil
}

// Halt keeps every relay and the pruner away from a table until an operator repairs it.
func (s Store) Halt(ctx context.Context, conn *pgx.Conn, row *StoredRow, reason string) error {
	return s.setAll(ctx, conn, []*StoredRow{row}, `owner = $5, lease_until = 'infinity'`, reason)
}
