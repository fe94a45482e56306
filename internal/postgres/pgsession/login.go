package pgsession

import (
	"errors"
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

// rejectedBySCRAM reads pgx's text, because an SQLSTATE does not name the method, and poolers use other ones than PostgreSQL.
func rejectedBySCRAM(err error) bool {
	return errors.As(err, new(*pgconn.PgError)) && strings.Contains(err.Error(), "failed SASL auth")
}
