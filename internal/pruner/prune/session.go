package prune

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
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
	tx := pgsession.Tx{Timeout: pgsession.NoTimeout, Settings: settings}
	if timeout > 0 {
		tx.Timeout = timeout + responseTimeout
	}
	watched, stop := s.watch(ctx)
	defer stop()
	err := tx.Run(watched, s.conn, do)
	if err != nil && ctx.Err() == nil && s.conn.IsClosed() {
		return fmt.Errorf("lost the connection to PostgreSQL at %s: %w", s.conn.PgConn().Conn().RemoteAddr(), cmp.Or(context.Cause(watched), err))
	}
	return err
}

// responseTimeout is how long after the statement timeout the pruner stops waiting for the server.
const responseTimeout = 10 * time.Second

// exec runs one statement in its own transaction.
func (s *session) exec(ctx context.Context, sql string, args ...any) error {
	return s.transact(ctx, func(ctx context.Context) error {
		_, err := s.conn.Exec(ctx, sql, args...)
		return err
	})
}

// query runs a catalog function in its own transaction.
func query[T any](ctx context.Context, s *session, read func(context.Context, *pgx.Conn) (T, error)) (result T, err error) {
	err = s.transact(ctx, func(ctx context.Context) error {
		result, err = read(ctx, s.conn)
		return err
	})
	return result, err
}
