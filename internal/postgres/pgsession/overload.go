package pgsession

import (
	"context"
	"errors"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
)

// IsTimeout reports whether a login or a query has timed out, in this process or in PgBouncer's queue.
func IsTimeout(err error) bool {
	return errors.Is(err, context.DeadlineExceeded) || namesPoolerLimit(err, "query_wait_timeout")
}

// IsPoolerFull reports whether PgBouncer has rejected a login because it has too many clients.
func IsPoolerFull(err error) bool { return namesPoolerLimit(err, "max_client_conn") }

// PgBouncer has one SQLSTATE for all of its errors, and names the setting in the message.
func namesPoolerLimit(err error, setting string) bool {
	pg, ok := errors.AsType[*pgconn.PgError](err)
	return ok && strings.Contains(pg.Message, setting)
}
