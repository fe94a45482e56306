package postgres

import (
	"cmp"
	"errors"
	"slices"
	"strings"
)

// sslModes are the values of sslmode, from the weakest to the strictest.
var sslModes = []string{"disable", "allow", "prefer", "require", "verify-ca", "verify-full"}

// StricterSSLMode returns the mode that protects more. An empty mode asks for nothing. An invalid mode
// wins, so that it is reported: it may be a misspelled verify-full.
func StricterSSLMode(a, b string) string {
	rank := func(mode string) int {
		if mode != "" && !slices.Contains(sslModes, mode) {
			return len(sslModes)
		}
		return slices.Index(sslModes, mode)
	}
	if rank(b) > rank(a) {
		return b
	}
	return a
}

// CheckJDBCSSL rejects a value of the driver's property ssl that the driver rejects too. Ignoring it would allow plaintext.
func CheckJDBCSSL(value string) error {
	if value == "" || strings.EqualFold(value, "true") || strings.EqualFold(value, "false") {
		return nil
	}
	return errors.New("the JDBC property ssl must be true or false; use sslmode to choose a TLS mode")
}

// JDBCSSLMode returns the mode that the JDBC driver's properties ssl, sslmode and sslfactory ask for together, or "".
// Unlike libpq's ssl=true, the driver's verifies the server, unless sslmode or sslfactory says otherwise.
func JDBCSSLMode(properties map[string]string) string {
	mode := properties["sslmode"]
	switch ssl, set := properties["ssl"]; {
	case !set || (ssl != "" && !strings.EqualFold(ssl, "true")):
		return mode
	case mode != "" || strings.HasSuffix(properties["sslfactory"], "NonValidatingFactory"):
		return StricterSSLMode(mode, "require")
	}
	return "verify-full"
}

// sslModeWith returns the stricter of the option database.sslmode and the mode that the connection string asks for.
func (c connString) sslModeWith(option string) string {
	parameters := c.parameters()
	mode := parameters["sslmode"]
	switch {
	case parameters["sslrootcert"] == "system": // it implies verify-full, even if database.sslrootcert replaces the CA
		mode = StricterSSLMode(mode, "verify-full")
	case option != "" && parameters["service"] != "":
		mode = cmp.Or(mode, (&Database{URL: string(c)}).protection().sslMode())
	}
	return StricterSSLMode(option, mode)
}

// sslMode returns the mode that guarantees the protection, or "" if there is nothing to guarantee.
func (p protection) sslMode() string {
	return map[protection]string{encrypted: "require", verifiedCA: "verify-ca", verifiedHost: "verify-full"}[p]
}
