package security_test

import (
	"crypto/tls"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// hides demands that none of the secrets is in a text.
func hides(t testing.TB, where, text string, secrets ...string) {
	t.Helper()
	for _, s := range secrets {
		if strings.Contains(text, s) {
			t.Errorf("a secret (%s…) is in %s:\n%s", s[:4], where, text)
		}
	}
}

// visitor asks a relay for its pages.
type visitor struct {
	tls            *tls.Config // nil for HTTP
	user, password string
}

// hidesAll lets a relay check its configuration, print it and stream, all at the most talkative level, and looks for the
// secrets in everything that it writes and serves. It returns the log.
func hidesAll(t testing.TB, as visitor, env, args, secrets []string) (log string) {
	t.Helper()
	args = append(args, "-log.level", "trace", "-web.pprof")
	hides(t, "-check", check(t, 0, "", env, args...), secrets...)
	hides(t, "-config.print", check(t, 0, "", env, append(args, "-config.print")...), secrets...)
	r := stream(t, env, args...)
	for _, path := range []string{"/", "/status", "/metrics", "/readyz", "/livez", "/debug/pprof/cmdline", "/debug/pprof/goroutine?debug=2", "/status?since=0"} {
		status, body := as.get(t, r.Addr, path)
		if len(body) == 0 || status == http.StatusUnauthorized {
			t.Fatalf("%s: status %d, %d bytes", path, status, len(body))
		}
		hides(t, path, body, secrets...)
	}
	r.Stop(t)
	log = r.Stdout() + r.Stderr()
	hides(t, "the log", log, secrets...)
	return log
}

func (v visitor) get(t testing.TB, addr, path string) (status int, body string) {
	t.Helper()
	scheme := "http://"
	if v.tls != nil {
		scheme = "https://"
	}
	req, err := http.NewRequestWithContext(wait.Context(t, within), http.MethodGet, scheme+addr+path, nil)
	if err != nil {
		t.Fatal(err)
	}
	if v.user != "" {
		req.SetBasicAuth(v.user, v.password)
	}
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: v.tls}}
	resp, err := client.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return resp.StatusCode, string(text)
}
