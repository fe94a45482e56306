// Package postgres holds the options by which a daemon finds PostgreSQL, and what they come to.
package postgres

import (
	"errors"
	"fmt"
	"net/url"
	"os"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/cmd/internal/options"
	"github.com/outbox-relay/outbox-relay/replication"
)

// Database is where PostgreSQL is and how to get in: the values of the options that Declare declares.
type Database struct {
	URL, Hostname, User, DBName           string
	SSLMode, SSLRootCert, SSLCert, SSLKey string
	Port                                  int
	Password                              func() (string, error) // nil: that of the connection string, or of libpq's files
}

// Check reports what is wrong with the options. The error does not show the connection string.
func (d *Database) Check() error {
	if _, err := d.parse(); err != nil {
		return fmt.Errorf("database.url or database.ssl*: %s", err) // not wrapped: the chain shows the string
	}
	return nil
}

// Connect makes a fresh configuration for a connection; the password file is read again, so a changed password is found.
// What cannot be read here could be at the start, so it is being replaced: that is waited for, as a wrong password is.
func (d *Database) Connect() (*pgx.ConnConfig, error) {
	config, err := d.parse()
	if err == nil && d.Password != nil {
		config.Password, err = d.Password()
	}
	if err != nil {
		return nil, replication.Refused.Problem("auth", "%w", err)
	}
	return config, nil
}

// parse lets pgx's own parser decide, so that everything libpq knows works. An
// option beats the same thing in the connection string.
func (d *Database) parse() (*pgx.ConnConfig, error) {
	config, err := pgx.ParseConfig(d.connString())
	if err != nil {
		return nil, &badConnString{err}
	}
	return config, nil
}

// badConnString says what is wrong with a connection string without showing it.
// The parser's own text shows it, with the password cut out only where it
// recognized one: one with a character that should have been escaped it does not.
type badConnString struct{ err error }

func (e *badConnString) Error() string {
	if cause := errors.Unwrap(e.err); cause != nil && !strings.Contains(e.err.Error(), "failed to parse as") {
		return cause.Error()
	}
	return "not a connection string; a password with one of %/@:?# in it must be percent-encoded in a URL, one with a blank quoted in keyword=value form, or give it by database.password.file"
}

func (e *badConnString) Unwrap() error { return e.err }

// Name says which database as whom, for the log.
func (d *Database) Name() string {
	config, err := d.parse()
	if err != nil {
		return "unknown"
	}
	return fmt.Sprintf("%s@%s:%d/%s", config.User, config.Host, config.Port, config.Database)
}

// connString adds the options to the connection string in its own form, where they beat what stands before them.
func (d *Database) connString() string {
	values := url.Values{}
	for name, value := range map[string]string{
		"host": d.Hostname, "port": strings.TrimPrefix(strconv.Itoa(d.Port), "0"), "user": d.User, "dbname": d.DBName,
		"sslmode": d.SSLMode, "sslrootcert": d.SSLRootCert, "sslcert": d.SSLCert, "sslkey": d.SSLKey,
	} {
		if value != "" {
			values.Set(name, value)
		}
	}
	if strings.HasPrefix(d.URL, "postgres://") || strings.HasPrefix(d.URL, "postgresql://") {
		separator := "?"
		if strings.Contains(d.URL, "?") {
			separator = "&"
		}
		return d.URL + separator + values.Encode()
	}
	keywords := d.URL
	for name := range values {
		keywords += " " + name + "='" + strings.NewReplacer(`\`, `\\`, `'`, `\'`).Replace(values.Get(name)) + "'"
	}
	return strings.TrimSpace(keywords)
}

// Declare declares the options database.*. role says what the role must have, table what the database holds.
func (d *Database) Declare(g *options.Group, role, table string) {
	g.String(&d.URL, "database.url", "", "connection string; what it leaves out comes from the options below, then from libpq's variables and files", options.Address())
	g.String(&d.Hostname, "database.hostname", "", "`host` name or directory of the Unix socket")
	g.Int(&d.Port, "database.port", 0, "`port`; 0: PGPORT, then 5432", options.AtLeast(0), options.AtMost(65535))
	g.String(&d.User, "database.user", "", "`role` with "+role)
	g.Secret(&d.Password, "database.password", "password")
	g.String(&d.DBName, "database.dbname", "", "`database` that holds "+table)
	g.String(&d.SSLRootCert, "database.sslrootcert", "", "PEM `file` with the authorities to trust")
	g.String(&d.SSLCert, "database.sslcert", "", "PEM `file` with the client's certificate")
	g.String(&d.SSLKey, "database.sslkey", "", "PEM `file` with the client's private key")
	g.String(&d.SSLMode, "database.sslmode", "", "how the connection is encrypted, and what is checked; default PGSSLMODE, then prefer", options.OneOf("disable", "allow", "prefer", "require", "verify-ca", "verify-full"))
}

// ApplicationName tells two programs on one slot apart in pg_stat_activity, by their hosts.
func ApplicationName(program string) string {
	name := program
	if host, err := os.Hostname(); err == nil {
		name += "@" + host
	}
	return name[:min(63, len(name))] // PostgreSQL's NAMEDATALEN
}
