package oauth

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestIDTokenIsNoAccessToken(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprint(w, `{"id_token": "t.", "expires_in": 3600}`)
	}))
	t.Cleanup(server.Close)
	cache := NewCache(func() (Request, error) { return Request{Endpoint: server.URL, ClientID: "id", ClientSecret: "s"}, nil })
	if _, err := cache.Token(t.Context()); err == nil || !strings.Contains(err.Error(), "access_token") {
		t.Errorf("got %v, want an error that names access_token", err)
	}
}
