package options

import (
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/base/textfile"
)

// The errors of the parsers are read behind the quoted value: "12x" is not a whole number.
var (
	errNumber   = errors.New("is not a whole number, or too large")
	errBool     = errors.New("is neither true nor false")
	errDuration = errors.New("is not a duration with a unit, such as 500ms, 30s, 5m, 72h or 7d")
)

func parseString(s string) (string, error) { return s, nil }

func parseInt(s string) (int, error) {
	n, err := strconv.Atoi(strings.TrimSpace(s))
	if err != nil {
		return 0, errNumber
	}
	return n, nil
}

// parseBool takes what package flag takes.
func parseBool(s string) (bool, error) {
	v, err := strconv.ParseBool(strings.TrimSpace(s))
	if err != nil {
		return false, errBool
	}
	return v, nil
}

func parseMillis(s string) (time.Duration, error) {
	n, err := parseInt(s)
	d := time.Duration(n) * time.Millisecond
	if err != nil || d.Milliseconds() != int64(n) {
		return 0, errNumber
	}
	return d, nil
}

var leadingDays = regexp.MustCompile(`^(\d+(?:\.\d+)?)d(\d.*)?$`)

// parseDuration extends Go's syntax with days of 24 hours: 7d, 1d12h.
func parseDuration(s string) (time.Duration, error) {
	s = strings.TrimSpace(s)
	if match := leadingDays.FindStringSubmatch(s); match != nil {
		days, err := strconv.ParseFloat(match[1], 64)
		if err != nil {
			return 0, errDuration
		}
		s = strconv.FormatFloat(24*days, 'f', -1, 64) + "h" + match[2]
	}
	d, err := time.ParseDuration(s)
	if err != nil {
		return 0, errDuration
	}
	return d, nil
}

// formatDuration leaves out the zeros that time.Duration prints: 5m, not 5m0s.
func formatDuration(d time.Duration) string {
	s := d.String()
	if strings.HasSuffix(s, "m0s") {
		s = strings.TrimSuffix(s, "0s")
	}
	if strings.HasSuffix(s, "h0m") {
		s = strings.TrimSuffix(s, "0m")
	}
	return s
}

func parseList(s string) ([]string, error) { return SplitList(s), nil }

// SplitList splits at commas and drops blanks and empty members.
func SplitList(s string) []string {
	var out []string
	for part := range strings.SplitSeq(s, ",") {
		if part = strings.TrimSpace(part); part != "" {
			out = append(out, part)
		}
	}
	return out
}

// Secret declares an option for a secret that is shown nowhere, and its twin NAME.file for a file that holds it and is read
// at each use, so that a rotated secret is found. dst stays nil without either. what names the secret in the help.
func (g *Group) Secret(dst *func() (string, error), name, what string) {
	file := name + ".file"
	declare(g, new(string), name, "", "", what, "string", parseString, []Attr{Sensitive(), Verbatim()})
	declare(g, new(string), file, "", "", "`file` with the "+what, "", parseString, []Attr{Path()})
	g.set.Rule(func() error {
		text, path := g.set.option(name).text, g.set.option(file).text
		*dst = nil
		switch {
		case text != "" && path != "":
			return fmt.Errorf("%s and %s: set only one of them", name, file)
		case text != "":
			*dst = func() (string, error) { return text, nil }
		case path != "":
			*dst = func() (string, error) { return g.set.credentials.readSecret(file, path) }
		}
		return nil
	}, name, file)
}

// hide shows that there is a secret, and nothing else.
func hide(secret string) string {
	if secret == "" {
		return ""
	}
	return "***"
}

// Redacted shows the value only as redact returns it.
func Redacted(redact func(string) string) Attr { return func(o *Option) { o.show = redact } }

// Sensitive hides the whole value.
func Sensitive() Attr { return Redacted(hide) }

// Address is for a URL or a connection string, which may hold a password: it is shown only if there clearly is none.
func Address() Attr {
	return func(o *Option) {
		o.show = func(text string) string {
			plain, err := url.QueryUnescape(text)
			if err == nil && address.MatchString(plain) && !secretInside.MatchString(plain) && !fileInside.MatchString(plain) {
				return text
			}
			return hide(text)
		}
	}
}

var (
	address      = regexp.MustCompile(`^\s*(jdbc:)?[A-Za-z][\w+.-]*(://|\s*=)`)
	secretInside = regexp.MustCompile(`(?is)://.*:.*@|(passw|pwd|secret|token)[\w.]*\s*=`)
	// fileInside finds a key, a JWT or a line of .pgpass in place of its path. In base64, DER begins with MC to MI, and PEM with LS0t.
	fileInside = regexp.MustCompile(`-----BEGIN|ssl\w+\s*=\s*'?(M[C-I]|LS0t)[\w+/ ]{40}|file:/*eyJ|passfile\s*=\s*([^:&\s]*:){4}`)
)

// ReadSecret returns the content of an option's file less one newline at its end, which editors and echo put there. An empty
// file is an error: it is more likely a mount that went wrong than an empty password.
func ReadSecret(option, path string) (string, error) {
	content, err := textfile.ReadSecret(path)
	if err != nil {
		return "", fmt.Errorf("%s: %w", repair.Option(option), err)
	}
	secret := strings.TrimSuffix(strings.TrimSuffix(string(content), "\n"), "\r")
	if secret == "" {
		return "", fmt.Errorf("%s: the file is empty", repair.Option(option))
	}
	return secret, nil
}
