package kafka

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/IBM/sarama"
	"github.com/rs/zerolog"

	"github.com/outbox-relay/outbox-relay/internal/auth/oauth"
)

// OAuth is where tokens for OAUTHBEARER come from: the grant "client credentials"
// (RFC 6749, section 4.4), or the file that a file: URL names. The names are those of
// Kafka 4.1 and later.
type OAuth struct {
	TokenEndpointURL string                 // sasl.oauthbearer.token.endpoint.url
	ClientID         string                 // sasl.oauthbearer.client.credentials.client.id
	ClientSecret     func() (string, error) // sasl.oauthbearer.client.credentials.client.secret
	Scope            string                 // sasl.oauthbearer.scope: names separated by blanks; may be empty
	Extensions       map[string]string      // sasl.oauthbearer.extensions, sent to the broker (KIP-342)
	URLEncode        bool                   // sasl.oauthbearer.header.urlencode
	// AssertionFile holds a JWT that authenticates the client, and takes precedence over
	// ClientSecret (sasl.oauthbearer.assertion.file).
	AssertionFile string
}

const (
	optionEndpoint  = "sasl.oauthbearer.token.endpoint.url"
	optionClientID  = "sasl.oauthbearer.client.credentials.client.id"
	optionSecret    = "sasl.oauthbearer.client.credentials.client.secret"
	optionAssertion = "sasl.oauthbearer.assertion.file"
	optionScope     = "sasl.oauthbearer.scope"
)

func (o *OAuth) given() bool {
	return o.TokenEndpointURL != "" || o.ClientID != "" || o.ClientSecret != nil || o.AssertionFile != "" || o.Scope != "" || len(o.Extensions) > 0
}

func (o *OAuth) validate() error {
	var errs []error
	if err := oauth.CheckEndpoint(o.TokenEndpointURL); err != nil {
		errs = append(errs, fmt.Errorf("%s: %w", optionEndpoint, err))
	}
	if o.AssertionFile != "" || oauth.IsFile(o.TokenEndpointURL) {
		return errors.Join(errs...)
	}
	if o.ClientID == "" {
		errs = append(errs, errors.New(optionClientID+": is empty"))
	}
	if o.ClientSecret == nil {
		errs = append(errs, errors.New(optionSecret+": is not set, and neither is "+optionAssertion))
	}
	return errors.Join(errs...)
}

// sharedToken is the access token of all connections with one configuration.
type sharedToken struct {
	cache    *oauth.Cache
	accepted atomic.Bool // by a broker, since the last rejection
}

func newSharedToken(s Security) *sharedToken {
	return &sharedToken{cache: oauth.NewCache(s.tokenRequest)}
}

func (t *sharedToken) logFailedRefreshes(log zerolog.Logger) {
	t.cache.RefreshFailed = func(err error, expiry time.Time) {
		log.Warn().Err(err).Time("expiry", expiry).Msg("cannot refresh the OAuth token; using the current one until it expires")
	}
}

// authenticated records the outcome of a connection's setup, and returns the error to report.
// A token that worked before may have been revoked, so its rejection is no ConfigError.
func (t *sharedToken) authenticated(err error) error {
	if err == nil {
		t.accepted.Store(true)
	}
	if !errors.Is(err, sarama.ErrSASLAuthenticationFailed) {
		return err
	}
	t.cache.Invalidate()
	if config, ok := errors.AsType[*ConfigError](err); ok && t.accepted.Swap(false) {
		return config.Err
	}
	return err
}

func (s Security) tokenRequest() (request oauth.Request, err error) {
	o := &s.OAuth
	request = oauth.Request{
		Endpoint:      o.TokenEndpointURL,
		ClientID:      o.ClientID,
		AssertionFile: o.AssertionFile,
		Scope:         o.Scope,
		URLEncode:     o.URLEncode,
		TLS:           tlsDefaults(),
	}
	if oauth.IsFile(o.TokenEndpointURL) {
		return request, nil
	}
	if o.AssertionFile == "" {
		if request.ClientSecret, err = secret(optionSecret, o.ClientSecret); err != nil {
			return request, err
		}
	}
	// A private CA often signs the certificates of both the brokers and the endpoint.
	request.TLS.RootCAs, err = s.roots(true)
	return request, err
}

// tokens gives sarama an access token at each connect, and again when the broker
// asks for a new one before the session ends (KIP-368).
type tokens struct {
	security Security
	life     context.Context //nolint:containedctx // of the connection that it is for
}

// Token implements sarama.AccessTokenProvider.
func (t *tokens) Token() (*sarama.AccessToken, error) {
	ctx, cancel := context.WithTimeout(t.life, dialTimeout)
	defer cancel()
	token, err := t.security.token.cache.Token(ctx)
	if err != nil {
		return nil, t.security.OAuth.explain(err)
	}
	return &sarama.AccessToken{Token: token, Extensions: t.security.OAuth.Extensions}, nil
}

// explain attributes a failed token request to an option, unless it is transient.
func (o *OAuth) explain(err error) error {
	credential := optionSecret
	switch {
	case oauth.IsFile(o.TokenEndpointURL):
		credential = optionEndpoint
	case o.AssertionFile != "":
		credential = optionAssertion
	}
	response, ok := errors.AsType[*oauth.ResponseError](err)
	switch {
	case errors.As(err, new(*oauth.FileError)):
		return &ConfigError{Option: credential, Err: err}
	case !ok:
		return explainTLS(err, "the token endpoint")
	case response.Code == "invalid_scope":
		return &ConfigError{Option: optionScope, Err: err}
	case response.Denied():
		return refused(optionClientID+", "+credential, err)
	case response.Status == http.StatusNotFound:
		return &ConfigError{Option: optionEndpoint, Err: err}
	}
	return err
}
