package pgsession

import (
	"errors"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/rs/zerolog"
)

// IsRejected reports that the server has rejected a statement, and not for a lock, which passes by itself. A failed login
// or a lost connection is not a rejection.
func IsRejected(err error) bool {
	pg, ok := errors.AsType[*pgconn.PgError](err)
	return ok && pg.SeverityUnlocalized == "ERROR" && !IsLockTimeout(err)
}

// LogLevel is for an error that the caller goes on after. Other failures than a rejection are reported by whatever reconnects.
func LogLevel(err error) zerolog.Level {
	if IsRejected(err) {
		return zerolog.WarnLevel
	}
	return zerolog.DebugLevel
}
