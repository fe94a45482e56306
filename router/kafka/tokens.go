package kafka

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/IBM/sarama"

	"github.com/outbox-relay/outbox-relay/internal/oauth"
)

// OAuth is where tokens for OAUTHBEARER come from: the grant "client credentials"
// (RFC 6749, section 4.4), the only one of Kafka's that needs no user. The names
// are those of Kafka 4.1 and later.
type OAuth struct {
	TokenEndpointURL string                 // sasl.oauthbearer.token.endpoint.url
	ClientID         string                 // sasl.oauthbearer.client.credentials.client.id
	ClientSecret     func() (string, error) // sasl.oauthbearer.client.credentials.client.secret
	Scope            string                 // sasl.oauthbearer.scope: names separated by blanks; may be empty
	Extensions       map[string]string      // sasl.oauthbearer.extensions, sent to the broker (KIP-342)
	URLEncode        bool                   // sasl.oauthbearer.header.urlencode
}

const (
	optionEndpoint = "sasl.oauthbearer.token.endpoint.url"
	optionClientID = "sasl.oauthbearer.client.credentials.client.id"
	optionSecret   = "sasl.oauthbearer.client.credentials.client.secret"
	optionScope    = "sasl.oauthbearer.scope"
)

func (o *OAuth) given() bool {
	return o.TokenEndpointURL != "" || o.ClientID != "" || o.ClientSecret != nil || o.Scope != "" || len(o.Extensions) > 0
}

func (o *OAuth) validate() error {
	var errs []error
	if err := oauth.CheckEndpoint(o.TokenEndpointURL); err != nil {
		errs = append(errs, fmt.Errorf("%s: %w", optionEndpoint, err))
	}
	if o.ClientID == "" {
		errs = append(errs, errors.New(optionClientID+": is empty"))
	}
	if o.ClientSecret == nil {
		errs = append(errs, errors.New(optionSecret+": is not set"))
	}
	return errors.Join(errs...)
}

// tokens gives sarama an access token at each connect, and again when the broker
// asks for a new one before the session ends (KIP-368). None is kept: connections
// are few, and a token that was revoked would be used again.
type tokens struct {
	security Security
	life     context.Context //nolint:containedctx // of the connection that it is for
}

// Token implements sarama.AccessTokenProvider.
func (t *tokens) Token() (*sarama.AccessToken, error) {
	o := &t.security.OAuth
	password, err := secret(optionSecret, o.ClientSecret)
	if err != nil {
		return nil, err
	}
	request := oauth.Request{
		Endpoint:     o.TokenEndpointURL,
		ClientID:     o.ClientID,
		ClientSecret: password,
		Scope:        o.Scope,
		URLEncode:    o.URLEncode,
		TLS:          tlsDefaults(),
	}
	// A private CA often signs the certificates of both the brokers and the endpoint.
	if request.TLS.RootCAs, err = t.security.roots(true); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(t.life, dialTimeout)
	defer cancel()
	token, err := request.Token(ctx)
	if err != nil {
		return nil, tokenError(err)
	}
	return &sarama.AccessToken{Token: token.AccessToken, Extensions: o.Extensions}, nil
}

// tokenError attributes a failed token request to an option, unless it is transient.
func tokenError(err error) error {
	response, ok := errors.AsType[*oauth.ResponseError](err)
	switch {
	case !ok:
		return explainTLS(err, "the token endpoint")
	case response.Code == "invalid_scope":
		return &ConfigError{Option: optionScope, Err: err}
	case response.Denied():
		return refused(optionClientID+", "+optionSecret, err)
	case response.Status == http.StatusNotFound:
		return &ConfigError{Option: optionEndpoint, Err: err}
	}
	return err
}
