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

// earlierKey also reports whether those releases hashed another text than pgx does now.
func earlierKey(password string) (key string, differs bool) {
	key = hashedEarlier(password)
	return key, key != Prepare(password)
}

// ForEarlierHash returns a password with which pgx can log in to a role that the setup of such a release has created.
// It returns false if the password itself will do, or if there is no such password.
//
// SASLprep leaves a text with a zero byte unchanged. SCRAM uses the text only as an HMAC key, which is hashed if it is
// longer than a block and then padded with zero bytes (RFC 2104), so appending one does not change the key.
func ForEarlierHash(password string) (string, bool) {
	key, differs := earlierKey(password)
	if !differs || !canBeTried(key) {
		return "", false
	}
	if len(key) > sha256.BlockSize {
		sum := sha256.Sum256([]byte(key))
		key = string(sum[:])
	}
	return key + "\x00", true
}

// canBeTried is false for a key of exactly one block, which a further byte would cause to be hashed.
func canBeTried(key string) bool { return len(key) != sha256.BlockSize }

// Hint continues the error for a rejected password, if the role may have an earlier hash that could not be tried.
func Hint(password string) string {
	if key, differs := earlierKey(password); !differs || canBeTried(key) {
		return ""
	}
	return `; earlier releases hashed a character of this password differently, so if one of them created the role, set the password again in psql with \password`
}
