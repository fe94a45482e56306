package postgres

import (
	"os"
	"path/filepath"
	"strings"

	"github.com/jackc/pgx/v5"
)

// Inheritance completes a program's own database.url from the options of the program whose URL it replaces.
// The address is never inherited. Each method returns the names of the options that it copied.
type Inheritance struct {
	Own  *Database
	From *Database
	// Given reports whether the program has set an option itself, even to an empty value.
	Given func(option string) bool
}

// Role copies database.user if nothing names a role. On a Unix socket, the default role is kept for peer authentication.
func (i Inheritance) Role() (options []string) {
	config, err := i.Own.parseWithoutFiles()
	if err != nil || filepath.IsAbs(config.Host) || i.Given("database.user") || i.Own.namesRole() {
		return nil
	}
	i.Own.User = i.From.User
	return []string{"database.user"}
}

// TLS copies the TLS mode and the CA certificates. A mode is copied only if it is stricter than the
// one that would apply otherwise, so that sslmode=disable for one server does not turn TLS off for another.
func (i Inheritance) TLS() (options []string) {
	ownMode := i.Own.namesSSLMode()
	from, root := i.From.parameters(), i.From.SSLRootCert
	trial := *i.Own
	trial.SSLMode = from["sslmode"]
	if from["sslrootcert"] != "" && i.From.protection() > mayBePlaintext {
		trial.SSLMode = i.From.protection().sslMode() // the CA may have raised it
	}
	if !ownMode && trial.protection() > i.Own.protection() {
		trial.InheritsTLS = true
		*i.Own, options = trial, append(options, "database.sslmode")
		root = from["sslrootcert"] // a CA in the other program's URL is copied only with the mode that needs it
	}
	_, ownRoot := i.Own.parameters()["sslrootcert"]
	if ownRoot || i.Given("database.sslrootcert") || os.Getenv("PGSSLROOTCERT") != "" {
		return options
	}
	// A CA would raise a mode that allows plaintext, which the program or the one that it inherits from has chosen.
	if i.Own.protection() == mayBePlaintext {
		return options
	}
	trial = *i.Own
	if trial.SSLRootCert = root; trial.protection() > mayBePlaintext {
		*i.Own, options = trial, append(options, "database.sslrootcert")
	}
	return options
}

// Credentials copies each kind of credential that the program lacks, if both programs have the same role. It skips
// one that this process cannot use, such as an unreadable file, because the server may not ask for it.
func (i Inheritance) Credentials() (options []string) {
	own, err := i.Own.parseWithoutFiles()
	if err != nil || own.User != i.From.Role() {
		return nil
	}
	try := func(change func(*Database), names ...string) {
		trial := *i.Own
		change(&trial)
		if _, err := trial.Connect(); err == nil {
			*i.Own, options = trial, append(options, names...)
		}
	}
	ownPassword := own.Password != "" || i.Given("database.password") || i.Given("database.password.file")
	ownCertificate := i.Own.parameters()["sslkey"] != "" || os.Getenv("PGSSLKEY") != "" || i.Given("database.sslcert") || i.Given("database.sslkey")
	if !ownCertificate && i.From.SSLKey != "" {
		try(func(d *Database) {
			d.SSLCert, d.SSLKey, d.SSLPassword = i.From.SSLCert, i.From.SSLKey, i.From.SSLPassword
		}, "database.sslcert", "database.sslkey", "database.sslpassword", "database.sslpassword.file")
	}
	switch inURL := i.From.passwordInURL(); {
	case ownPassword || i.Own.Auth == AuthAWSIAM:
	case i.From.Auth == AuthAWSIAM && !i.Given("database.auth"):
		try(func(d *Database) { d.Auth = AuthAWSIAM }, "database.auth")
	case i.From.Password != nil:
		try(func(d *Database) { d.Password = i.From.Password }, "database.password", "database.password.file")
	case inURL != "":
		i.Own.Password = func() (string, error) { return inURL, nil }
	}
	return options
}

// protection is what a connection is sure to have, from the weakest to the strongest.
type protection int

const (
	mayBePlaintext protection = iota
	encrypted
	verifiedCA
	verifiedHost
)

// protection follows from the TLS mode, wherever that was set. It is the weakest for a Unix socket, which has no TLS.
func (d *Database) protection() protection {
	config, err := d.parseWithoutFiles()
	if err != nil {
		return mayBePlaintext
	}
	return protectionOf(config)
}

// parseWithoutFiles is parse for questions that do not depend on certificates, which it does not read.
func (d *Database) parseWithoutFiles() (*pgx.ConnConfig, error) {
	config, _, err := d.parseText()
	return config, err
}

// parameters returns those of the URL and of the options that override it.
func (d *Database) parameters() map[string]string {
	text, _ := d.connString() // Check reports an invalid one
	return text.parameters()
}

// passwordInURL ignores libpq's password file, whose entries are meant for one host.
func (d *Database) passwordInURL() string {
	text, _ := d.connString() // Check reports an invalid one
	config, err := (&Database{URL: string(text.with(map[string]string{"passfile": os.DevNull}))}).parseWithoutFiles()
	if err != nil {
		return ""
	}
	return config.Password
}

func (d *Database) namesSSLMode() bool { return d.parameters()["sslmode"] != "" }

func (d *Database) namesRole() bool {
	text, _ := d.connString() // Check reports an invalid one
	if _, rest, _ := strings.Cut(string(text), "://"); text.isURL() {
		if authority, _, _ := strings.Cut(rest, "/"); strings.Contains(authority, "@") {
			return true
		}
	}
	parameters := text.parameters()
	return parameters["user"]+parameters["service"]+os.Getenv("PGUSER")+os.Getenv("PGSERVICE") != ""
}
