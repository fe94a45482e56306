package oauth

import (
	"context"
	"fmt"
	"time"
)

const (
	requestTimeout = 10 * time.Second
	// refreshTimeout bounds a request while the cached token is still valid, so that the
	// connection that triggered it does not time out.
	refreshTimeout  = 3 * time.Second
	defaultLifetime = 5 * time.Minute // of a token whose expiry is unknown
)

// Cache shares a token between connections. It refreshes the token after four fifths of its
// lifetime, and keeps using it until it expires if that fails. A token file is read each time.
// It is safe for concurrent use, and starts no goroutine.
type Cache struct {
	// RefreshFailed, if set before the first use, receives the errors that a valid token hides.
	RefreshFailed func(err error, expiry time.Time)

	request func() (Request, error)
	now     func() time.Time

	lock    chan struct{} // a mutex that a context can stop waiting for
	token   string
	refresh time.Time
	expiry  time.Time
}

// NewCache calls request before each token request, so that a rotated secret is picked up.
func NewCache(request func() (Request, error)) *Cache {
	return &Cache{request: request, now: time.Now, lock: make(chan struct{}, 1)}
}

// Token returns the cached token, or requests a new one.
func (c *Cache) Token(ctx context.Context) (string, error) {
	select {
	case c.lock <- struct{}{}:
		defer func() { <-c.lock }()
	case <-ctx.Done():
		return "", fmt.Errorf("wait for a token: %w", ctx.Err())
	}
	if c.now().Before(c.refresh) {
		return c.token, nil
	}
	err := c.renew(ctx)
	if err == nil {
		return c.token, nil
	}
	remaining := c.expiry.Sub(c.now())
	if remaining <= 0 || ctx.Err() != nil {
		return "", err
	}
	c.refresh = c.now().Add(min(remaining/2, time.Minute))
	if c.RefreshFailed != nil {
		c.RefreshFailed(err, c.expiry)
	}
	return c.token, nil
}

func (c *Cache) renew(ctx context.Context) error {
	request, err := c.request()
	if err != nil {
		return err
	}
	timeout := requestTimeout
	if c.now().Before(c.expiry) {
		timeout = refreshTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	token, err := request.Token(ctx)
	if err != nil {
		return err
	}
	lifetime := defaultLifetime
	if expiry := expiryOf(token); !expiry.IsZero() {
		lifetime = time.Until(expiry)
	}
	c.token, c.refresh, c.expiry = token.AccessToken, time.Time{}, c.now().Add(lifetime)
	if !IsFile(request.Endpoint) {
		c.refresh = c.now().Add(lifetime / 5 * 4)
	}
	return nil
}

// Invalidate discards the token, because a server has rejected it.
func (c *Cache) Invalidate() {
	c.lock <- struct{}{}
	defer func() { <-c.lock }()
	c.refresh, c.expiry = time.Time{}, time.Time{}
}
