package textfile

import (
	"errors"
	"os"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// ErrNotPath replaces the error for a path that seems to be a secret, because the system's error would repeat it.
var ErrNotPath = errors.New("a path is expected, but the value names no file and may be a secret, so it is not shown; " +
	"save the content in a file, and give that file's path")

var (
	contentMarker = regexp.MustCompile(strings.Join([]string{
		`-----BEGIN|PRIVATE KEY`,
		`eyJ[\w-]+\.[\w-]+\.`,      // a JWT
		`://.*@|(?i:password)\s*=`, // a connection string
		`^\s*\{.*:`,                // JSON
		`^\w+: +\{`,                // one line of YAML
	}, "|"))
	// base64Text also takes a text as short as a generated password, unless that could be an absolute path.
	base64Text = regexp.MustCompile(`^([A-Za-z0-9+/ ]{24,}|[A-Za-z0-9+][A-Za-z0-9+/]{15,})={0,2}$`)
)

// IsContent reports that a value which should be a path looks like a key, a token or a configuration instead.
// It is false for the path of any existing file, so that no working configuration depends on the guess.
func IsContent(value string) bool {
	binaryOrLines := !utf8.ValidString(value) || strings.ContainsFunc(strings.TrimSpace(value), unicode.IsControl)
	return (binaryOrLines || contentMarker.MatchString(value) || isBase64(value)) && !exists(value)
}

// CheckPaths returns ErrNotPath if a value IsContent. It precedes a call that opens files without Read.
func CheckPaths(values ...string) error {
	if slices.ContainsFunc(values, IsContent) {
		return ErrNotPath
	}
	return nil
}

// isBase64 tells encoded data from a path, which can have the same alphabet. About two fifths of the former are capitals.
func isBase64(value string) bool {
	capitals := 0
	for _, r := range value {
		if unicode.IsUpper(r) {
			capitals++
		}
	}
	return base64Text.MatchString(strings.TrimSpace(value)) && strings.ContainsAny(value, "0123456789+=") && 5*capitals > len(value)
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
