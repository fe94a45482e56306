// Package password knows which text PostgreSQL's clients hash for a SCRAM password.
package password

import (
	"strings"
	"unicode/utf8"

	"github.com/xdg-go/stringprep"
	"golang.org/x/text/unicode/norm"
)

// Prepare returns the text that PostgreSQL, libpq and pgx hash. Their SASLprep differs from the standard's: it checks
// the characters before it normalizes them, and leaves a password unchanged if the check fails.
func Prepare(password string) string {
	spaced := strings.Map(func(r rune) rune {
		switch {
		case stringprep.TableC1_2.Contains(r):
			return ' '
		case r == '\u1806': // RFC 3454 removes it, but the library's table B.1 lacks it
			return -1
		}
		return r
	}, password)
	check := stringprep.SASLprep
	check.Normalize = false
	mapped, err := check.Prepare(spaced)
	if err != nil || mapped == "" || !utf8.ValidString(password) {
		return password
	}
	// Go inserts a joiner into a long run of combining marks, and PostgreSQL does not.
	return strings.ReplaceAll(norm.NFKC.String(mapped), norm.GraphemeJoiner, "")
}
