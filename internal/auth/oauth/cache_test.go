package oauth

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

func TestCacheOutlastsAnOutage(t *testing.T) {
	t.Parallel()
	claims := base64.RawURLEncoding.EncodeToString(fmt.Appendf(nil, `{"exp": %d}`, time.Now().Add(time.Hour).Unix()))
	for name, body := range map[string]string{
		"expiry in the response": `{"access_token": "t%d.", "expires_in": 3600}`,
		"expiry in the token":    `{"access_token": "t%d.` + claims + `.signature"}`,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var down atomic.Bool
			var requests atomic.Int32
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				n := requests.Add(1)
				if down.Load() {
					w.WriteHeader(http.StatusServiceUnavailable)
					return
				}
				w.Header().Set("Content-Type", "application/json")
				fmt.Fprintf(w, body, n)
			}))
			t.Cleanup(server.Close)
			cache := NewCache(func() (Request, error) { return Request{Endpoint: server.URL, ClientID: "id", ClientSecret: "s"}, nil })
			warnings, start := 0, time.Now()
			cache.RefreshFailed = func(error, time.Time) { warnings++ }
			for _, step := range []struct {
				minute     int
				down       bool
				invalidate bool
				token      string // empty for an error
				requests   int32
			}{
				{minute: 0, token: "t1", requests: 1},
				{minute: 45, token: "t1", requests: 1},
				{minute: 50, down: true, token: "t1", requests: 2},
				{minute: 50, down: true, token: "t1", requests: 2},
				{minute: 61, down: true, requests: 3},
				{minute: 61, token: "t4", requests: 4},
				{minute: 62, down: true, invalidate: true, requests: 5},
			} {
				cache.now = func() time.Time { return start.Add(time.Duration(step.minute) * time.Minute) }
				down.Store(step.down)
				if step.invalidate {
					cache.Invalidate()
				}
				token, err := cache.Token(t.Context())
				if token, _, _ = strings.Cut(token, "."); token != step.token || (err != nil) != (token == "") || requests.Load() != step.requests {
					t.Fatalf("%+v: got token %q and error %v after %d requests", step, token, err, requests.Load())
				}
			}
			if warnings != 1 {
				t.Errorf("%d warnings, want 1", warnings)
			}
		})
	}
}
