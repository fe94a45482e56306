package pgsession

import (
	"errors"
	"regexp"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/outbox-relay/outbox-relay/internal/postgres/password"
)

// LogIn calls connect, which must use config. If the server rejects a password that the setup of an earlier release
// would have hashed differently, it calls connect once more for that hash, so that the role survives an upgrade.
func LogIn(config *pgconn.Config, connect func() error) error {
	err := connect()
	if !rejectedBySCRAM(err) {
		return err
	}
	earlier, ok := password.ForEarlierHash(config.Password)
	if !ok {
		return err
	}
	configured := config.Password
	config.Password = earlier
	defer func() { config.Password = configured }()
	return connect()
}

// RejectedByPooler reports that PgBouncer has rejected a role or its password. It gives all of its own errors the SQLSTATE
// of a protocol violation, so only their text, which it never translates, tells them apart.
func RejectedByPooler(err error) bool {
	const protocolViolation = "08P01"
	pg, ok := errors.AsType[*pgconn.PgError](err)
	return ok && pg.Code == protocolViolation && poolerRejection.MatchString(pg.Message)
}

var poolerRejection = regexp.MustCompile(`authentication failed|no such user|login rejected`)

// rejectedBySCRAM reads pgx's text, because an SQLSTATE does not name the method, and poolers use other ones than PostgreSQL.
// pgx has no type for this error, so a test pins the text.
func rejectedBySCRAM(err error) bool {
	return errors.As(err, new(*pgconn.PgError)) && strings.Contains(err.Error(), "failed SASL auth")
}
