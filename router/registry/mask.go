package registry

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"
)

// A server may echo credentials in an error, whose text reaches the log, the endpoints and dead letters.
// The transport masks them, because secrets rotate, and only it knows which ones a request had.

// maskedError replaces the body of an error response. What classifies the error is taken from the original,
// because a password can equal any part of that.
type maskedError struct {
	Code       *int   `json:"error_code,omitempty"`
	Message    string `json:"message"`
	Concurrent bool   `json:"concurrent"` // see concurrentRegistration
}

func maskResponse(response *http.Response, secrets []string) (*http.Response, error) {
	body, err := io.ReadAll(response.Body)
	if err = errors.Join(err, response.Body.Close()); err != nil {
		return nil, fmt.Errorf("read the response with status %d: %w", response.StatusCode, err)
	}
	if original := (&sr.ResponseError{Raw: bytes.TrimSpace(body)}); len(original.Raw) > 0 {
		_ = json.Unmarshal(body, original) // a proxy's page need not be JSON
		masked := maskedError{Message: mask(original.Error(), secrets), Concurrent: concurrentRegistration.MatchString(original.Message)}
		if fromRegistry(original) {
			masked.Code = &original.ErrorCode
		}
		if body, err = json.Marshal(masked); err != nil {
			return nil, err
		}
	}
	response.Body, response.ContentLength = io.NopCloser(bytes.NewReader(body)), int64(len(body))
	return response, nil
}

// sentSecrets returns the credentials of a request. By now, the user in a registry's URL is a header too.
func sentSecrets(request *http.Request, pool *http.Transport) (secrets []string) {
	for name := range request.Header {
		switch name {
		case "Accept", "Content-Type", "Referer", "User-Agent", "Target-Sr-Cluster", "Confluent-Identity-Pool-Id":
		default: // any of request.headers may be an API key
			secrets = append(secrets, headerSecrets(request.Header.Get(name))...)
		}
	}
	if proxy, err := pool.Proxy(request); err == nil && proxy != nil && proxy.User != nil {
		password, _ := proxy.User.Password()
		secrets = append(secrets, headerSecrets("Basic "+base64.StdEncoding.EncodeToString([]byte(proxy.User.Username()+":"+password)))...)
	}
	return secrets
}

func headerSecrets(value string) []string {
	scheme, token, _ := strings.Cut(value, " ")
	switch login, err := base64.StdEncoding.DecodeString(token); {
	case strings.EqualFold(scheme, "Bearer"):
		return []string{token}
	case strings.EqualFold(scheme, "Basic") && err == nil:
		user, password, _ := strings.Cut(string(login), ":")
		return []string{token, strings.TrimRight(token, "="), cmp.Or(password, user)} // a user without a password is an API key
	}
	return []string{value, token}
}

func mask(text string, secrets []string) string {
	const hidden = "***"
	var patterns []string
	for _, secret := range secrets {
		if secret = strings.TrimSpace(secret); secret != "" {
			patterns = append(patterns, echoPattern(secret))
		}
	}
	if patterns == nil {
		return text
	}
	echoes, err := regexp.Compile(strings.Join(patterns, "|"))
	if err != nil { // it is too large, and the error would quote it
		return hidden
	}
	echoes.Longest() // one secret may begin with another
	return echoes.ReplaceAllLiteralString(text, hidden)
}

var shortWord = regexp.MustCompile(`^[[:alnum:]]{1,3}$`)

// echoPattern matches a secret in which any character may be escaped for a URL, JSON or HTML. Encoders differ in which ones they escape.
func echoPattern(secret string) string {
	if shortWord.MatchString(secret) { // masking it within other words would garble the text, and so reveal it
		return `(?:\b|%3[Aa])` + secret + `\b`
	}
	var pattern strings.Builder
	for _, c := range secret {
		if shortWord.MatchString(string(c)) {
			pattern.WriteRune(c)
			continue
		}
		fmt.Fprintf(&pattern, `(?:\\*\x{%x}|\+|(?:%%[[:xdigit:]]{2}){%d}|(?:\\+u[[:xdigit:]]{4}){1,2}|&#?\w+;)`, c, len(string(c)))
	}
	return pattern.String()
}
