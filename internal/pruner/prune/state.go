package prune

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/internal/postgres/sqlstate"
	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/internal/pruner/install"
	"github.com/outbox-relay/outbox-relay/internal/pruner/proof"
)

// loadLedger reads what is known of the table; an empty ledger if nothing is.
func (s *pass) loadLedger(ctx context.Context) error {
	s.ledger = &proof.Ledger{}
	state := s.cfg.State.SQL()
	var text []byte
	err := s.conn.QueryRow(ctx, "SELECT state::text FROM "+state+" WHERE name = $1", s.table.String()).Scan(&text)
	if errors.Is(err, pgx.ErrNoRows) {
		return nil
	}
	if err != nil {
		return s.stateError("read", err)
	}
	if err := json.Unmarshal(text, s.ledger); err != nil {
		return errclass.Human.Problem("state", "%w", repair.SQL(
			fmt.Errorf("the pruner's state for %s is invalid: %w; start over, which keeps the rows whose delivery cannot be proven again", s.table, err),
			"DELETE FROM "+state+" WHERE name = "+pgsession.Literal(s.table.String())))
	}
	return nil
}

// saveLedger writes it. A dry run leaves no trace. The relay exports updated_at for the alert OutboxPrunerOverdue,
// so a pass that a stalled relay holds back leaves that time unchanged.
func (s *pass) saveLedger(ctx context.Context) error {
	if s.cfg.DryRun {
		return nil
	}
	text, err := json.Marshal(s.ledger)
	if err == nil {
		_, err = s.conn.Exec(ctx, "INSERT INTO "+s.cfg.State.SQL()+" AS s (name, state) VALUES ($1, $2::jsonb) ON CONFLICT (name) DO UPDATE SET state = excluded.state, "+
			"updated_at = CASE WHEN $3::bool THEN s.updated_at ELSE now() END",
			s.table.String(), string(text), s.needs.stalled != nil)
	}
	if err != nil {
		return s.stateError("write", err)
	}
	return nil
}

func (s *session) stateGrants() []string {
	role := s.conn.Config().User
	return []string{repair.GrantSchema(s.cfg.State.Schema, role), repair.GrantTable(install.StatePrivileges, s.cfg.State.SQL(), role)}
}

// stateError adds what to do about a missing table or privilege.
func (s *pass) stateError(do string, err error) error {
	err = fmt.Errorf("%s the pruner's state in %s: %w", do, s.cfg.State, err)
	grants := s.stateGrants()
	switch {
	case hasCode(err, "42P01"): // undefined_table
		return errclass.Configuration.Problem("state", "%w", repair.SQL(
			fmt.Errorf("%w; set %s, %s, %s, or create the table. %s",
				err, repair.Option("state.table"), repair.ApplyMigration(), repair.Either("run outbox-relay with -setup", repair.RunSetup()), repair.StateTableHazard),
			append([]string{install.CreateStateSQL(s.cfg.State)}, grants...)...))
	case isRowSecurity(err):
		return errclass.Configuration.Problem("state", "%w", repair.SQL(err, progress.DisableRowSecuritySQL(s.cfg.State)))
	case hasCode(err, sqlstate.InsufficientPrivilege):
		return errclass.Configuration.Problem("state", "%w", repair.SQL(err, grants...))
	}
	return err
}

// isRowSecurity tells row-level security from a missing privilege, which has the same SQLSTATE.
func isRowSecurity(err error) bool {
	pg, ok := errors.AsType[*pgconn.PgError](err)
	return ok && pg.Code == sqlstate.InsufficientPrivilege && (pg.Routine == "check_enable_rls" || pg.Routine == "ExecWithCheckOptions")
}

// isLocked reports that a lock was not to be had in time (lock_not_available).
func isLocked(err error) bool { return pgsession.IsLockTimeout(err) }

func hasCode(err error, code string) bool {
	var pg *pgconn.PgError
	return errors.As(err, &pg) && pg.Code == code
}
