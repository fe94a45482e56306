package pgsession

import (
	"context"
	"errors"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/outbox-relay/outbox-relay/internal/postgres/sqlstate"
)

// IsTimeout reports whether a login or a query has timed out, in this process or in PgBouncer's queue.
func IsTimeout(err error) bool {
	return errors.Is(err, context.DeadlineExceeded) || namesPoolerLimit(err, "query_wait_timeout")
}

// IsOverloaded reports whether a login or a query has failed because the server or its pooler is full or slow.
func IsOverloaded(err error) bool {
	const tooManyConnections = "53300"
	return sqlstate.Is(err, tooManyConnections) || namesPoolerLimit(err, "max_client_conn") || IsTimeout(err)
}

// PgBouncer has one SQLSTATE for all of its errors, and names the setting in the message.
func namesPoolerLimit(err error, setting string) bool {
	pg, ok := errors.AsType[*pgconn.PgError](err)
	return ok && strings.Contains(pg.Message, setting)
}
