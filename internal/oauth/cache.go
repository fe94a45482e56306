package oauth

import (
	"context"
	"sync"
	"time"
)

const (
	requestTimeout  = 10 * time.Second
	defaultLifetime = 5 * time.Minute // of a token whose response has no expires_in
)

// Cache reuses a token for four fifths of its lifetime. It is safe for concurrent use.
type Cache struct {
	request func() (Request, error)

	mu      sync.Mutex
	token   string
	refresh time.Time
}

// NewCache calls request before each token request, so that a rotated secret is picked up.
func NewCache(request func() (Request, error)) *Cache { return &Cache{request: request} }

// Token returns the cached token, or requests a new one.
func (c *Cache) Token(ctx context.Context) (string, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Now().Before(c.refresh) {
		return c.token, nil
	}
	request, err := c.request()
	if err != nil {
		return "", err
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	token, err := request.Token(ctx)
	if err != nil {
		return "", err
	}
	lifetime := defaultLifetime
	if !token.Expiry.IsZero() {
		lifetime = time.Until(token.Expiry)
	}
	c.token, c.refresh = token.AccessToken, time.Now().Add(lifetime/5*4)
	return c.token, nil
}

// Invalidate discards a token that a server has rejected.
func (c *Cache) Invalidate() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.refresh = time.Time{}
}
