package kafka_test

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/outbox-relay/outbox-relay/router/kafka"
)

// acceptOnly makes the brokers accept the one token that the result points to.
func acceptOnly(c *cluster, token string) *atomic.Pointer[string] {
	valid := new(atomic.Pointer[string])
	valid.Store(&token)
	c.ControlKey(int16(kmsg.SASLHandshake), func(req kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		return req.ResponseKind(), nil, true
	})
	c.ControlKey(int16(kmsg.SASLAuthenticate), func(req kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		resp := req.ResponseKind().(*kmsg.SASLAuthenticateResponse)
		if !strings.Contains(string(req.(*kmsg.SASLAuthenticateRequest).SASLAuthBytes), "auth=Bearer "+*valid.Load()+"\x01") {
			resp.ErrorCode = 58
		}
		return resp, nil, true
	})
	return valid
}

func grant(w http.ResponseWriter, token string) {
	w.Header().Set("Content-Type", "application/json")
	fmt.Fprintf(w, `{"access_token": %q, "expires_in": 3600}`, token)
}

func TestConnectionsShareATokenUntilItIsRejected(t *testing.T) {
	t.Parallel()
	for _, brokers := range []int{1, 3} {
		testSharedToken(t, brokers)
	}
}

func testSharedToken(t *testing.T, brokers int) {
	c := newCluster(t, kfake.NumBrokers(brokers), kfake.SeedTopics(6, "a"))
	valid := acceptOnly(c, "token-1")
	var requests atomic.Int32
	cfg := configFor(c.Addrs()[0])
	cfg.Security = oauth(issuer(t, "", func(w http.ResponseWriter, _ *http.Request) {
		grant(w, fmt.Sprint("token-", requests.Add(1)))
	}), "secret")
	r := newRig(t, cfg)
	if err := r.Ping(t.Context()); err != nil {
		t.Fatal(err)
	}

	// The token of a standby was revoked before it sent anything.
	valid.Store(new("token-2"))
	switch err := r.Ping(t.Context()); {
	case brokers == 1 && (err == nil || errors.As(err, new(*kafka.ConfigError))):
		t.Fatalf("got %v, want a transient error", err)
	case brokers > 1 && err != nil:
		t.Fatalf("got %v, want the next broker to accept a new token", err)
	}
	r.runAll(t, newSource(messages("a", 30, 30)...))
	c.cut()
	r.runAll(t, newSource(messages("a", 30, 30)...))
	if n := requests.Load(); n != 2 {
		t.Errorf("%d token requests, want 2", n)
	}
}

func TestTokenFilesRotate(t *testing.T) {
	t.Parallel()
	for name, client := range map[string]func(t *testing.T, file string) kafka.OAuth{
		"sasl.oauthbearer.token.endpoint.url": func(_ *testing.T, file string) kafka.OAuth {
			return kafka.OAuth{TokenEndpointURL: "file://" + file}
		},
		"sasl.oauthbearer.assertion.file": func(t *testing.T, file string) kafka.OAuth {
			endpoint := issuer(t, "", func(w http.ResponseWriter, r *http.Request) {
				assertion := r.FormValue("client_assertion")
				r.PostForm.Del("client_assertion")
				const want = "client_assertion_type=urn%3Aietf%3Aparams%3Aoauth%3Aclient-assertion-type%3Ajwt-bearer&client_id=relay&grant_type=client_credentials&scope=kafka"
				if got := r.PostForm.Encode(); got != want || r.Header.Get("Authorization") != "" {
					t.Errorf("the endpoint received %s with %v", got, r.Header)
				}
				grant(w, assertion)
			})
			return kafka.OAuth{TokenEndpointURL: endpoint, ClientID: "relay", ClientSecret: password("unused"), AssertionFile: file, Scope: "kafka"}
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, kfake.SeedTopics(1, "a"))
			valid := acceptOnly(c, "first")
			file := writeFile(t, "token", nil)
			write := func(content string) {
				if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			cfg := c.config()
			cfg.Security = kafka.Security{Protocol: "SASL_PLAINTEXT", SASLMechanism: "OAUTHBEARER", OAuth: client(t, file)}
			for _, invalid := range []string{"", `{"token": "top-secret"}`} {
				write(invalid)
				err := newRig(t, cfg).fails(t, newSource(message("a", "k", 1)))
				checkConfigError(t, err, name, file)
				if strings.Contains(err.Error(), "top-secret") {
					t.Errorf("the error quotes the file: %v", err)
				}
			}

			write("first\n")
			r := newRig(t, cfg)
			r.runAll(t, newSource(messages("a", 5, 3)...))
			write("second")
			valid.Store(new("second"))
			c.cut()
			r.runAll(t, newSource(messages("a", 5, 3)...))
			if n := c.end("a"); n != 10 {
				t.Errorf("the log holds %d records", n)
			}
		})
	}
}
