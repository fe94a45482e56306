package postgres

import (
	"errors"
	"fmt"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/outbox-relay/outbox-relay/internal/base/textfile"
)

// connString is a libpq URL or keyword=value string. It may contain a password, so errors
// never quote it.
type connString string

var (
	urlScheme     = regexp.MustCompile(`^(?i:postgres|postgresql)://`)
	otherScheme   = regexp.MustCompile(`^[^\s=]*://`)
	keywordValue  = regexp.MustCompile(`(?s)([^\s=]+)\s*=\s*(?:'((?:[^'\\]|\\.)*)'|((?:[^\s\\]|\\.)*))`)
	keywordEscape = regexp.MustCompile(`(?s)\\(.)`)
	parameterName = regexp.MustCompile(`^[\pL_][\pL\d_.$]*$`)
	// What is left of user:password@host if the password has an unencoded @ or /.
	splitPassword = regexp.MustCompile(`^[^/]*@[^/?]*@|^[^/@]*:[^/@]*/[^?]*@[^?]*[:/]|^[^/?]*@[^/?]*/[^?]*@[^?]*[:/]`)
)

var errSyntax = errors.New("invalid connection string; percent-encode any of %/@:?# in a URL's password, " +
	"quote a keyword's value that contains spaces, or use database.password.file")

// parseConnString normalizes database.url, and rejects text that pgx would misread as
// parameters for the default server.
func parseConnString(text string) (connString, error) {
	text, _ = textfile.Unquote(strings.TrimSpace(text))
	switch scheme := urlScheme.FindString(text); {
	case strings.HasPrefix(text, "jdbc:"):
		var err error
		if text, err = fromJDBC(text); err != nil {
			return "", err
		}
	case scheme != "":
		text = strings.ToLower(scheme) + text[len(scheme):]
	case otherScheme.MatchString(text):
		return "", errors.New("unsupported URL; it must start with postgres://, postgresql:// or jdbc:postgresql://")
	}
	c := connString(text)
	if _, rest, _ := strings.Cut(text, "://"); c.isURL() && splitPassword.MatchString(rest) {
		return "", errSyntax
	}
	for name, value := range c.parameters() {
		if err := checkParameter(name, value); err != nil {
			return "", err
		}
	}
	return c.withDriverTLS(), nil
}

// HasParameter reports whether a connection string, in any supported format, gives one of libpq's parameters that value.
func HasParameter(text, name, value string) bool {
	parsed, err := parseConnString(text)
	return err == nil && parsed.parameters()[name] == value
}

func checkParameter(name, value string) error {
	switch lower := strings.ToLower(name); {
	case !parameterName.MatchString(name) && !isDriverParameter(name):
		return errSyntax
	case name == "password" || name == "sslpassword":
	case urlScheme.MatchString(strings.TrimPrefix(strings.Trim(value, `"`), "jdbc:")):
		return errors.New("a URL is used as a parameter's value; pass the URL alone")
	case lower == "server", lower == "host" && (name != lower || strings.ContainsAny(value, ";=")):
		return errors.New("unsupported format; use a URL, or lower-case keywords separated by spaces: host=db dbname=shop")
	}
	return nil
}

func (c connString) isURL() bool { return urlScheme.MatchString(string(c)) }

// query returns a URL's query string. The password before it may contain a ?.
func (c connString) query() (query string, found bool) {
	_, rest, _ := strings.Cut(string(c), "://")
	if i := strings.IndexAny(rest, "@/"); i >= 0 && rest[i] == '@' {
		rest = rest[i+1:]
	}
	_, query, found = strings.Cut(rest, "?")
	return query, found
}

// parameters returns the keywords, or a URL's query parameters. pgx reports syntax errors.
func (c connString) parameters() map[string]string {
	parameters := map[string]string{}
	if !c.isURL() {
		for _, match := range keywordValue.FindAllStringSubmatch(string(c), -1) {
			parameters[match[1]] = keywordEscape.ReplaceAllString(match[2]+match[3], "$1")
		}
		return parameters
	}
	query, _ := c.query()
	for pair := range strings.SplitSeq(query, "&") {
		name, value, found := strings.Cut(pair, "=")
		name, errName := url.PathUnescape(strings.TrimSpace(name))
		value, errValue := url.PathUnescape(strings.TrimSpace(value))
		if found && errName == nil && errValue == nil {
			parameters[name] = value
		}
	}
	return parameters
}

// with appends parameters, which override earlier ones.
func (c connString) with(parameters map[string]string) connString {
	for _, name := range slices.Sorted(maps.Keys(parameters)) {
		value := parameters[name]
		if !c.isURL() {
			c += connString(fmt.Sprintf(" %s='%s'", name, strings.NewReplacer(`\`, `\\`, `'`, `\'`).Replace(value)))
			continue
		}
		if query, found := c.query(); !found {
			c += "?"
		} else if query != "" && !strings.HasSuffix(query, "&") {
			c += "&"
		}
		// libpq and pgx read a + literally.
		c += connString(name + "=" + strings.ReplaceAll(url.QueryEscape(value), "+", "%20"))
	}
	return c
}
