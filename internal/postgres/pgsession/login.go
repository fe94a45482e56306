package pgsession

import (
	"errors"
	"regexp"

	"github.com/jackc/pgx/v5/pgconn"
)

// RejectedByPooler reports that PgBouncer has rejected a role or its password. It gives all of its own errors the SQLSTATE
// of a protocol violation, so only their text, which it never translates, tells them apart.
func RejectedByPooler(err error) bool {
	const protocolViolation = "08P01"
	pg, ok := errors.AsType[*pgconn.PgError](err)
	return ok && pg.Code == protocolViolation && poolerRejection.MatchString(pg.Message)
}

var poolerRejection = regexp.MustCompile(`authentication failed|no such user|login rejected`)
