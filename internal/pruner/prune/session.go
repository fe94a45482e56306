package prune

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/pgsession"
)

// session is the connection of one round.
type session struct {
	*Pruner
	conn        *pgx.Conn
	rowSecurity bool // policies apply to the table that is being pruned
}

// transact runs do in a transaction. Settings are local to the transaction,
// because a connection pooler may hand the session to another client afterwards.
func (s *session) transact(ctx context.Context, do func(context.Context) error) error {
	return s.transactWithin(ctx, s.cfg.StatementTimeout, do)
}

// scan is transact without a statement timeout, for work that may read a whole table.
func (s *session) scan(ctx context.Context, do func(context.Context) error) error {
	return s.transactWithin(ctx, 0, do)
}

func (s *session) transactWithin(ctx context.Context, timeout time.Duration, do func(context.Context) error) error {
	settings := map[string]string{
		"lock_timeout":      strconv.FormatInt(s.cfg.LockTimeout.Milliseconds(), 10),
		"statement_timeout": strconv.FormatInt(timeout.Milliseconds(), 10),
		// Nothing needs to survive a crash: a row that reappears is deleted again, and lost proof keeps rows.
		"synchronous_commit": "off",
		// When off, a policy causes an error instead of hiding rows.
		"row_security": strconv.FormatBool(s.rowSecurity),
		"jit":          "off",
	}
	return pgsession.Tx{Timeout: pgsession.NoTimeout, Settings: settings}.Run(ctx, s.conn, do)
}

// query runs a catalog function in its own transaction.
func query[T any](ctx context.Context, s *session, read func(context.Context, *pgx.Conn) (T, error)) (result T, err error) {
	err = s.transact(ctx, func(ctx context.Context) error {
		result, err = read(ctx, s.conn)
		return err
	})
	return result, err
}

// lockSpace keeps the pruner's advisory locks apart from others': the letters obpr, above a table's OID.
const lockSpace = 0x6f627072 << 32

// exclusively runs do unless another pruner is processing the table. The lock is held for one
// table at a time, because PostgreSQL's lock table is small and shared with the application.
func (s *pass) exclusively(ctx context.Context, do func(context.Context) error) error {
	err := s.transact(ctx, s.lockTable)
	s.updateStatus(func(t *TableStatus) { t.Waiting = isLocked(err) })
	if isLocked(err) {
		s.log.Info().Stringer("table", s.table.Name).Msg("skipping table: another pruner is processing it")
		return nil
	}
	if err != nil {
		return err
	}
	return cmp.Or(do(ctx), s.transact(ctx, s.unlockTable))
}

func (s *pass) unlockTable(ctx context.Context) error {
	_, err := s.conn.Exec(ctx, `SELECT pg_catalog.pg_advisory_unlock($1) WHERE pg_catalog.pg_backend_pid() = $2::int8`,
		int64(lockSpace)|int64(s.table.OID), int64(s.conn.PgConn().PID()))
	if err != nil {
		return fmt.Errorf("release the advisory lock for %s: %w", s.table.Name, err)
	}
	return nil
}

// lockTable keeps other pruners from duplicating this pass.
//
// Behind a pooler, which reports a process ID of its own, a session lock would never be released. The lock
// then ends with the transaction, so passes may overlap. That is safe: each pruner's copy of the ledger
// holds only what was observed, whichever copy is saved last.
func (s *pass) lockTable(ctx context.Context) error {
	_, err := s.conn.Exec(ctx, `SELECT CASE WHEN pg_catalog.pg_backend_pid() = $2::int8
		THEN pg_catalog.pg_advisory_lock($1) ELSE pg_catalog.pg_advisory_xact_lock($1) END`,
		int64(lockSpace)|int64(s.table.OID), int64(s.conn.PgConn().PID()))
	if err != nil {
		return fmt.Errorf("acquire the advisory lock for %s: %w", s.table.Name, err)
	}
	return nil
}
