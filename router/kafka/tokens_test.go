package kafka_test

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/outbox-relay/outbox-relay/router/kafka"
)

// issuer is a token endpoint for one client. answer, if set, replaces what it
// says.
func issuer(t *testing.T, secret string, answer http.HandlerFunc) (endpoint string) {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if answer != nil {
			answer(w, r)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		id, password, _ := r.BasicAuth()
		if id != "relay" || password != secret || r.FormValue("grant_type") != "client_credentials" || r.FormValue("scope") != "outbox write" {
			w.WriteHeader(http.StatusUnauthorized)
			fmt.Fprint(w, `{"error": "invalid_client", "error_description": "`+password+`"}`)
			return
		}
		json.NewEncoder(w).Encode(map[string]any{"access_token": "token-1", "token_type": "bearer", "expires_in": 60})
	}))
	t.Cleanup(server.Close)
	return server.URL + "/token"
}

func oauth(endpoint, secret string) kafka.Security {
	return kafka.Security{Protocol: "SASL_PLAINTEXT", SASLMechanism: "OAUTHBEARER", OAuth: kafka.OAuth{
		TokenEndpointURL: endpoint, ClientID: "relay", ClientSecret: password(secret), Scope: "outbox write"}}
}

// takesTokens lets the brokers take tokens that begin like ours.
func takesTokens(c *cluster, begin string) (seen *atomic.Value) {
	seen = new(atomic.Value)
	c.ControlKey(int16(kmsg.SASLHandshake), func(req kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		resp := req.ResponseKind().(*kmsg.SASLHandshakeResponse)
		resp.SupportedMechanisms = []string{"OAUTHBEARER"}
		return resp, nil, true
	})
	c.ControlKey(int16(kmsg.SASLAuthenticate), func(req kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		resp := req.ResponseKind().(*kmsg.SASLAuthenticateResponse)
		if bytes := string(req.(*kmsg.SASLAuthenticateRequest).SASLAuthBytes); strings.Contains(bytes, begin) {
			seen.Store(bytes)
		} else {
			resp.ErrorCode = 58
		}
		return resp, nil, true
	})
	return seen
}

// What the endpoint refuses is a mistake of the options, and named; its words are
// not repeated, because they may repeat the secret.
func TestTokensRefused(t *testing.T) {
	t.Parallel()
	says := func(status int, body string) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			w.WriteHeader(status)
			fmt.Fprint(w, body)
		}
	}
	for _, test := range []struct {
		name, option string
		answer       http.HandlerFunc
	}{
		{"wrong secret", "sasl.oauthbearer.client.credentials.client.id, sasl.oauthbearer.client.credentials.client.secret", nil},
		{"forbidden", "sasl.oauthbearer.client.credentials.client.id, sasl.oauthbearer.client.credentials.client.secret", says(403, "top-secret")},
		{"scope", "sasl.oauthbearer.scope", says(400, `{"error": "invalid_scope", "error_description": "top-secret"}`)},
		{"no such page", "sasl.oauthbearer.token.endpoint.url", says(404, "top-secret")},
		{"token that the broker refuses", "sasl.oauthbearer.*", says(200, `{"access_token": "other", "token_type": "bearer"}`)},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, kfake.SeedTopics(1, "a"))
			takesTokens(c, "auth=Bearer token-")
			endpoint := issuer(t, "right", test.answer)
			cfg := c.config()
			cfg.Security = oauth(endpoint, "top-secret")
			r := newRig(t, cfg)
			err := r.fails(t, newSource(message("a", "k", 1)))
			checkConfigError(t, err, test.option)
			if text := err.Error() + r.log.String() + r.Status().LastError; strings.Contains(text, "top-secret") {
				t.Errorf("the secret shows: %s", text)
			}
		})
	}
}

// An endpoint that is down is an outage like a broker's.
func TestTokenEndpointComesBack(t *testing.T) {
	t.Parallel()
	c := newCluster(t, kfake.SeedTopics(1, "a"))
	takesTokens(c, "auth=Bearer token-")
	var up atomic.Bool
	endpoint := issuer(t, "right", func(w http.ResponseWriter, _ *http.Request) {
		if !up.Load() {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprint(w, `{"access_token": "token-1", "token_type": "bearer"}`)
	})
	cfg := c.config()
	cfg.Security = oauth(endpoint, "right")
	r := newRig(t, cfg)
	src := newSource(messages("a", 10, 3)...)
	run := r.start(t, src)
	r.troubled(t, "HTTP status 503")
	up.Store(true)
	run.finish(src)
	if n := c.end("a"); n != 10 {
		t.Errorf("the log holds %d records", n)
	}
}

// A login to Amazon MSK is a URL that AWS's signer has signed with the identity at hand.
func TestLoginToAmazonMSK(t *testing.T) {
	isolateAWS(t)
	for name, value := range map[string]string{"AWS_ACCESS_KEY_ID": "AKIDEXAMPLE", "AWS_SECRET_ACCESS_KEY": "top-secret", "AWS_REGION": "eu-west-1", "AWS_PROFILE": ""} {
		t.Setenv(name, value)
	}
	a := newAuthority(t)
	c := newCluster(t, kfake.TLS(serverTLS(t, a, a.issue(t, broker))), kfake.EnableSASL(), kfake.SeedTopics(1, "a"))
	seen := takesTokens(c, "auth=Bearer ")
	cfg := c.config()
	cfg.Security = kafka.Security{Protocol: "SASL_SSL", SASLMechanism: "AWS_MSK_IAM", SSLTruststoreLocation: writeFile(t, "trust.pem", a.Certificate())}
	r := newRig(t, cfg)
	r.start(t, newSource())
	eventually(t, "a login", func() bool { return seen.Load() != nil })
	_, token, _ := strings.Cut(seen.Load().(string), "auth=Bearer ")
	token, _, _ = strings.Cut(token, "\x01")
	signed, err := base64.RawURLEncoding.DecodeString(token)
	if err != nil {
		t.Fatal(err)
	}
	u, err := url.Parse(string(signed))
	if err != nil {
		t.Fatal(err)
	}
	if q := u.Query(); u.Host != "kafka.eu-west-1.amazonaws.com" || q.Get("Action") != "kafka-cluster:Connect" ||
		!strings.HasPrefix(q.Get("X-Amz-Credential"), "AKIDEXAMPLE/") || q.Get("X-Amz-Signature") == "" {
		t.Errorf("the login is %s", signed)
	}
}
