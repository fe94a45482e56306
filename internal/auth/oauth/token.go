package oauth

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/url"
	"strings"
	"time"
	"unicode"

	"golang.org/x/oauth2"

	"github.com/outbox-relay/outbox-relay/internal/base/textfile"
)

// FileError means that a token file or an assertion file is unusable. It omits the content.
type FileError struct {
	Path string
	Err  error
}

func (e *FileError) Error() string { return fmt.Sprintf("read a token from %s: %v", e.Path, e.Err) }
func (e *FileError) Unwrap() error { return e.Err }

// IsFile reports whether an endpoint is a file: URL, which names a file with the access token.
func IsFile(endpoint string) bool { return filePath(endpoint) != "" }

// filePath returns the path of file:/path or file:///path, or "".
func filePath(endpoint string) string {
	u, err := url.Parse(endpoint)
	if err != nil || u.Scheme != "file" || u.User != nil || cmp.Or(u.Host, "localhost") != "localhost" {
		return ""
	}
	return u.Path
}

func readToken(path string) (string, error) {
	if err := textfile.CheckPaths(path); err != nil {
		return "", &FileError{"its file", err}
	}
	content, err := textfile.Read(path)
	if err != nil {
		return "", &FileError{path, err}
	}
	token := strings.TrimSpace(string(content))
	if token == "" || strings.ContainsFunc(token, func(r rune) bool { return r <= ' ' || r >= unicode.MaxASCII }) {
		return "", &FileError{path, errNotAToken}
	}
	return token, nil
}

// expiryOf returns the expiry from the response, or else from a JWT's claim, or else zero.
// The signature is not verified: the result only schedules the refresh.
func expiryOf(token *oauth2.Token) time.Time {
	parts := strings.Split(token.AccessToken, ".")
	if !token.Expiry.IsZero() || len(parts) != 3 {
		return token.Expiry
	}
	var claims struct {
		Expiry float64 `json:"exp"`
	}
	payload, err := base64.RawURLEncoding.DecodeString(parts[1])
	if err != nil || json.Unmarshal(payload, &claims) != nil || claims.Expiry == 0 {
		return time.Time{}
	}
	return time.Unix(int64(claims.Expiry), 0)
}
