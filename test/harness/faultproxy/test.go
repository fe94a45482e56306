package faultproxy

import (
	"net/url"
	"testing"
)

// New is Listen for a test, with which the proxy ends.
func New(t testing.TB, target string) *Proxy {
	t.Helper()
	proxy, err := Listen(target)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := proxy.Close(); err != nil {
			t.Error(err)
		}
	})
	return proxy
}

// Before makes a proxy in front of the server that a URL names, and returns the URL with the proxy's address.
func Before(t testing.TB, server string) (proxy *Proxy, proxied string) {
	t.Helper()
	u, err := url.Parse(server)
	if err != nil {
		t.Fatal(err)
	}
	proxy = New(t, u.Host)
	u.Host = proxy.Addr()
	return proxy, u.String()
}
