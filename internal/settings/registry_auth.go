package settings

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"strings"

	"github.com/outbox-relay/outbox-relay/internal/auth/keystore"
	"github.com/outbox-relay/outbox-relay/internal/auth/oauth"
	"github.com/outbox-relay/outbox-relay/internal/config/options"
	"github.com/outbox-relay/outbox-relay/router/kafka"
	"github.com/outbox-relay/outbox-relay/router/registry"
)

// credentialSource is a value of basic.auth.credentials.source or bearer.auth.credentials.source.
type credentialSource string

const (
	fromURL         credentialSource = "URL"
	fromUserInfo    credentialSource = "USER_INFO"
	fromKafkaSASL   credentialSource = "SASL_INHERIT"
	fromStaticToken credentialSource = "STATIC_TOKEN"
	fromOAuth       credentialSource = "OAUTHBEARER"
	fromKafkaOAuth  credentialSource = "SASL_OAUTHBEARER_INHERIT"
)

// registryAuth is how a converter authenticates with its schema registry.
type registryAuth struct {
	basicSource    credentialSource
	userInfo       func() (string, error)
	bearerSource   credentialSource
	token          func() (string, error)
	oauth          kafka.OAuth
	logicalCluster string
	identityPool   string
	headers        map[string]string
}

func (a *registryAuth) declare(g *options.Group, prefix string) {
	options.Parsed(g, &a.basicSource, prefix+"basic.auth.credentials.source", string(fromURL),
		"source of the registry's user and password: its URL, basic.auth.user.info, or Kafka's SASL options",
		word[credentialSource], options.OneOf(string(fromURL), string(fromUserInfo), string(fromKafkaSASL)))
	g.Secret(&a.userInfo, prefix+"basic.auth.user.info", "user:password for the registry")
	options.Parsed(g, &a.bearerSource, prefix+"bearer.auth.credentials.source", string(fromStaticToken),
		"source of the registry's bearer token: bearer.auth.token, the OAuth client in bearer.auth.*, or Kafka's OAuth client",
		word[credentialSource], options.OneOf(string(fromStaticToken), string(fromOAuth), string(fromKafkaOAuth)))
	g.Secret(&a.token, prefix+"bearer.auth.token", "bearer token for the registry")
	g.String(&a.oauth.TokenEndpointURL, prefix+"bearer.auth.issuer.endpoint.url", "", "`URL` of the OAuth token endpoint for the registry", options.Address())
	g.String(&a.oauth.ClientID, prefix+"bearer.auth.client.id", "", "OAuth client `id` for the registry")
	g.Secret(&a.oauth.ClientSecret, prefix+"bearer.auth.client.secret", "OAuth client secret for the registry")
	g.String(&a.oauth.Scope, prefix+"bearer.auth.scope", "", "OAuth `scopes` to request for the registry")
	g.String(&a.logicalCluster, prefix+"bearer.auth.logical.cluster", "", "Confluent Cloud's registry `id` (lsrc-…), sent as target-sr-cluster")
	g.String(&a.identityPool, prefix+"bearer.auth.identity.pool.id", "", "Confluent Cloud's identity pool `id`, sent as Confluent-Identity-Pool-Id")
	options.Parsed(g, &a.headers, prefix+"request.headers", "", "comma-separated `name=value` headers for registry requests", parseHeaders, options.Sensitive())
}

var headerName = regexp.MustCompile("^[\\w!#$%&'*+.^`|~-]+$")

func parseHeaders(text string) (map[string]string, error) {
	headers, err := options.SplitPairs(text)
	for name, value := range headers {
		if !headerName.MatchString(name) || strings.ContainsAny(value, "\r\n") {
			return nil, errors.New("contains an invalid HTTP header")
		}
	}
	return headers, err
}

// apply sets the credentials of c. stores is the registry's TLS configuration.
func (a *registryAuth) apply(c *registry.Config, brokers, stores *kafka.Security) error {
	var errUser, errOAuth error
	var tokens *oauth.Cache
	c.User, errUser = a.basicUser(brokers)
	pool := a.identityPool
	switch a.bearerSource {
	case fromOAuth:
		tokens, errOAuth = newTokenCache(a.oauth, stores)
	case fromKafkaOAuth:
		tokens, errOAuth = newTokenCache(inheritOAuth(a.oauth, brokers.OAuth), stores, brokers)
		pool = cmp.Or(pool, brokers.OAuth.Extensions["identityPoolId"])
	default:
		c.Token = a.token
	}
	header := http.Header{}
	for name, value := range map[string]string{"target-sr-cluster": a.logicalCluster, "Confluent-Identity-Pool-Id": pool} {
		if value != "" {
			header.Set(name, value)
		}
	}
	for name, value := range a.headers {
		header.Set(name, value)
	}
	c.Prepare = func(request *http.Request) error { return prepareRequest(request, tokens, header) }
	if tokens != nil {
		c.Denied = tokens.Invalidate
	}
	return errors.Join(errUser, errOAuth)
}

func prepareRequest(request *http.Request, tokens *oauth.Cache, header http.Header) error {
	if tokens != nil {
		token, err := tokens.Token(request.Context())
		if response, ok := errors.AsType[*oauth.ResponseError](err); ok && response.Denied() {
			return &registry.DeniedError{Err: err}
		}
		if err != nil {
			return err
		}
		request.Header.Set("Authorization", "Bearer "+token)
	}
	for name := range header {
		request.Header.Set(name, header.Get(name))
	}
	return nil
}

// basicUser returns nil if the user, if any, is in the URL.
func (a *registryAuth) basicUser(brokers *kafka.Security) (func() (string, error), error) {
	switch {
	case a.basicSource == fromURL:
		return nil, nil
	case a.basicSource == fromUserInfo && a.userInfo == nil:
		return nil, errors.New("basic.auth.user.info: required by basic.auth.credentials.source=USER_INFO")
	case a.basicSource == fromUserInfo:
		return a.userInfo, nil
	case brokers.SASLPassword == nil:
		return nil, errors.New("basic.auth.credentials.source: SASL_INHERIT requires sasl.username and sasl.password")
	}
	return func() (string, error) {
		password, err := brokers.SASLPassword()
		return brokers.SASLUsername + ":" + password, err
	}, nil
}

// inheritOAuth lets each bearer.auth.* option override Kafka's, as Confluent's client does.
func inheritOAuth(own, inherited kafka.OAuth) kafka.OAuth {
	inherited.TokenEndpointURL = cmp.Or(own.TokenEndpointURL, inherited.TokenEndpointURL)
	inherited.ClientID = cmp.Or(own.ClientID, inherited.ClientID)
	inherited.Scope = cmp.Or(own.Scope, inherited.Scope)
	if own.ClientSecret != nil {
		inherited.ClientSecret, inherited.AssertionFile = own.ClientSecret, ""
	}
	return inherited
}

// newTokenCache verifies the endpoint with the system's CA certificates and those of the stores.
func newTokenCache(client kafka.OAuth, stores ...*kafka.Security) (*oauth.Cache, error) {
	if err := oauth.CheckEndpoint(client.TokenEndpointURL); err != nil {
		return nil, fmt.Errorf("bearer.auth.issuer.endpoint.url: %w", err)
	}
	needsSecret := client.AssertionFile == "" && !oauth.IsFile(client.TokenEndpointURL)
	if needsSecret && (client.ClientID == "" || client.ClientSecret == nil) {
		return nil, errors.New("bearer.auth.client.id and bearer.auth.client.secret: OAuth requires both")
	}
	var trusted []keystore.TrustStore
	for _, store := range stores {
		trusted = append(trusted, keystore.TrustStore{
			Path:     store.SSLTruststoreLocation,
			PEM:      store.SSLTruststoreCertificates,
			Password: store.SSLTruststorePassword,
		})
	}
	return oauth.NewCache(func() (oauth.Request, error) {
		var secret string
		var errSecret error
		if needsSecret {
			secret, errSecret = client.ClientSecret()
		}
		roots, errRoots := keystore.SystemWith(trusted...)
		return oauth.Request{
			Endpoint:      client.TokenEndpointURL,
			ClientID:      client.ClientID,
			ClientSecret:  secret,
			AssertionFile: client.AssertionFile,
			Scope:         client.Scope,
			URLEncode:     client.URLEncode,
			TLS:           &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: roots},
		}, errors.Join(errSecret, errRoots)
	}), nil
}
