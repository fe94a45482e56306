package password

import (
	"crypto/sha256"
	"strings"

	"github.com/xdg-go/stringprep"
	"golang.org/x/text/secure/precis"
)

// hashedEarlier returns the text that releases with pgx 5.13 or older hashed. They followed PRECIS instead of SASLprep.
func hashedEarlier(password string) string {
	text, err := precis.OpaqueString.String(password)
	if err != nil || strings.ContainsFunc(password, stringprep.TableA1.Contains) {
		return password
	}
	return text
}

// ForEarlierHash returns a password with which pgx can log in to a role that the setup of such a release has created.
// It returns false if the password itself will do, or if there is no such password.
//
// SASLprep leaves a text with a zero byte unchanged. SCRAM uses the text only as an HMAC key, which is hashed if it is
// longer than a block and then padded with zero bytes (RFC 2104), so appending one does not change the key.
func ForEarlierHash(password string) (string, bool) {
	key := hashedEarlier(password)
	if key == Prepare(password) || len(key) == sha256.BlockSize {
		return "", false
	}
	if len(key) > sha256.BlockSize {
		sum := sha256.Sum256([]byte(key))
		key = string(sum[:])
	}
	return key + "\x00", true
}

// Hint continues the error for a rejected password, if the role may have an earlier hash that could not be tried.
func Hint(password string) string {
	if _, tried := ForEarlierHash(password); tried || hashedEarlier(password) == Prepare(password) {
		return ""
	}
	return `; earlier releases hashed a character of this password differently, so if one of them created the role, set the password again in psql with \password`
}
