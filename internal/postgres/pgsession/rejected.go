package pgsession

import (
	"errors"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/rs/zerolog"

	"github.com/outbox-relay/outbox-relay/internal/postgres/sqlstate"
)

// IsQueryError reports that the server has answered a query, and not a login, with an error of any kind.
func IsQueryError(err error) bool {
	return errors.As(err, new(*pgconn.PgError)) && !errors.As(err, new(*pgconn.ConnectError))
}

// IsRejected reports that the server has rejected a statement, and would do so again. A failed login, a lost connection
// and an interrupted statement are not rejections: they say nothing about the statement, so it must be retried.
func IsRejected(err error) bool {
	const transactionRollback = "40" // the class of deadlocks and of conflicts with recovery
	pg, ok := errors.AsType[*pgconn.PgError](err)
	if !ok || pg.SeverityUnlocalized != "ERROR" {
		return false
	}
	return pg.Code != sqlstate.QueryCanceled && !strings.HasPrefix(pg.Code, transactionRollback) && !IsLockTimeout(err) && !IsTimeout(err)
}

// LogLevel is for an error that the caller goes on after. Other failures than a rejection are reported by whatever reconnects.
func LogLevel(err error) zerolog.Level {
	if IsRejected(err) {
		return zerolog.WarnLevel
	}
	return zerolog.DebugLevel
}
