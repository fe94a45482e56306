// Package awsauth provides AWS credentials for signing the login tokens of RDS and MSK.
package awsauth

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/aws/retry"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials/stscreds"
)

const (
	// sessionName replaces the SDK's default, a timestamp. The session name is part of
	// the principal, and MSK rejects a re-authentication that changes the principal.
	sessionName = "outbox-relay"

	// refreshMargin is how long before their expiry credentials are refreshed.
	refreshMargin = 5 * time.Minute
	// refreshTimeout bounds a refresh while the cached credentials are still valid, so
	// that the connection that triggered it does not time out.
	refreshTimeout = 3 * time.Second
)

// Identity is what a token is signed with. It is an aws.CredentialsProvider.
type Identity struct {
	Region      string
	credentials aws.Credentials
}

// Retrieve implements aws.CredentialsProvider.
func (i Identity) Retrieve(context.Context) (aws.Credentials, error) { return i.credentials, nil }

// Cache shares the credentials of the SDK's default chain between connections. It is safe
// for concurrent use, and starts no goroutine.
//
// Unlike aws.CredentialsCache, it keeps using valid credentials when a refresh fails, and
// reads credentials without an expiry again each time, so that a rotated file takes effect.
type Cache struct {
	load func(ctx context.Context, region string) (Identity, error)
	now  func() time.Time

	lock    chan struct{}    // a mutex that a context can stop waiting for
	entries map[string]entry // by the region of the host, which selects the STS endpoint
}

type entry struct {
	Identity
	refreshAt time.Time
}

// NewCache returns an empty Cache. It contacts nothing.
func NewCache() *Cache {
	return &Cache{load: loadDefault, now: time.Now, lock: make(chan struct{}, 1), entries: map[string]entry{}}
}

// Identity returns the region and credentials for the endpoint at host, a name without a
// port. If the name contains no region, that of the AWS configuration applies.
func (c *Cache) Identity(ctx context.Context, host string) (Identity, error) {
	select {
	case c.lock <- struct{}{}:
		defer func() { <-c.lock }()
	case <-ctx.Done():
		return Identity{}, fmt.Errorf("wait for AWS credentials: %w", ctx.Err())
	}
	region := regionOf(host)
	cached := c.entries[region]
	if c.now().Before(cached.refreshAt) {
		return cached.Identity, nil
	}
	if c.remaining(cached.Identity) > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, refreshTimeout)
		defer cancel()
	}
	identity, err := c.load(ctx, region)
	if err != nil {
		if c.remaining(cached.Identity) == 0 {
			return Identity{}, err
		}
		identity = cached.Identity
	}
	remaining := c.remaining(identity)
	c.entries[region] = entry{identity, c.now().Add(max(remaining/2, remaining-refreshMargin))}
	return identity, nil
}

// remaining returns how long the credentials are known to stay valid.
func (c *Cache) remaining(i Identity) time.Duration {
	if !i.credentials.CanExpire {
		return 0
	}
	return max(0, i.credentials.Expires.Sub(c.now()))
}

func loadDefault(ctx context.Context, region string) (Identity, error) {
	cfg, err := config.LoadDefaultConfig(ctx,
		config.WithRegion(region),
		config.WithWebIdentityRoleCredentialOptions(func(o *stscreds.WebIdentityRoleOptions) {
			o.RoleSessionName = cmp.Or(o.RoleSessionName, sessionName)
		}),
		config.WithAssumeRoleCredentialOptions(func(o *stscreds.AssumeRoleOptions) {
			o.RoleSessionName = cmp.Or(o.RoleSessionName, sessionName)
		}),
	)
	if err != nil {
		return Identity{}, fmt.Errorf("load the AWS configuration: %w", err)
	}
	if cfg.Region == "" {
		return Identity{}, errors.New("the host name contains no AWS region; set AWS_REGION")
	}
	credentials, err := cfg.Credentials.Retrieve(ctx)
	if err != nil {
		return Identity{}, fmt.Errorf("get AWS credentials: %w", err)
	}
	return Identity{Region: cfg.Region, credentials: credentials}, nil
}

// hostRegion matches db.id.eu-west-1.rds.amazonaws.com, b-1.id.kafka.eu-west-1.amazonaws.com,
// and their forms in China and the European Sovereign Cloud.
var hostRegion = regexp.MustCompile(`\.([a-z]+(?:-[a-z]+)+-\d+)(?:\.rds)?\.amazonaws\.(?:com|com\.cn|eu)\.?$`)

func regionOf(host string) string {
	if match := hostRegion.FindStringSubmatch(host); match != nil {
		return match[1]
	}
	return ""
}

// IsTransient reports whether an error of Cache.Identity is an outage of the credential
// source, as opposed to a missing or rejected identity. It follows the SDK's retry rules.
func IsTransient(err error) bool {
	return errors.Is(err, context.DeadlineExceeded) || errors.As(err, new(*retry.MaxAttemptsError)) ||
		retry.IsErrorRetryables(retry.DefaultRetryables).IsErrorRetryable(err).Bool()
}
