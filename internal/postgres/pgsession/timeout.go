package pgsession

import (
	"context"
	"errors"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
)

// IsTimeout reports whether a login or a query has timed out, in this process or in PgBouncer's queue.
func IsTimeout(err error) bool {
	// PgBouncer has one SQLSTATE for all of its errors, and names the setting in the message.
	pg, ok := errors.AsType[*pgconn.PgError](err)
	return errors.Is(err, context.DeadlineExceeded) || (ok && strings.Contains(pg.Message, "query_wait_timeout"))
}
