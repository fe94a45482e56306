package webserver_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/goleak"

	"github.com/outbox-relay/outbox-relay/internal/process/web"
	"github.com/outbox-relay/outbox-relay/internal/process/webserver"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// client keeps no connection open, so that no goroutine of its own outlives a test.
var client = &http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: time.Minute}

// start serves until the test ends and returns the address.
func start(t *testing.T, config web.Config) string {
	t.Helper()
	reg := prometheus.NewRegistry()
	reg.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "answer", Help: "x"}, func() float64 { return 42 }))
	config.ListenAddress = "127.0.0.1:0"
	if config.Status == nil {
		config.Status, config.Ready = func(*http.Request) any { return "well" }, func() error { return nil }
	}
	s := webserver.New(config, reg)
	if err := s.Listen(t.Context()); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- s.Run(ctx) }()
	t.Cleanup(func() {
		cancel()
		if err := <-done; err != nil {
			t.Errorf("run: %v", err)
		}
	})
	return s.Addr()
}

// answer is what a test looks at.
type answer struct {
	Code int
	Type string
	Body string
}

func ask(t *testing.T, method, url string) answer {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), method, url, nil)
	if err != nil {
		t.Fatal(err)
	}
	resp, err := client.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	if got := resp.Header.Get("Cache-Control"); got != "no-store" {
		t.Errorf("Cache-Control: got %q", got)
	}
	return answer{resp.StatusCode, resp.Header.Get("Content-Type"), string(body)}
}

func TestAnswers(t *testing.T) {
	t.Parallel()
	const plain, asJSON = "text/plain; charset=utf-8", "application/json"
	says := func(ready error, status any) web.Config {
		return web.Config{Ready: func() error { return ready }, Status: func(*http.Request) any { return status }}
	}
	well, ill := says(nil, map[string]any{"state": "streaming", "a": "<&>"}), says(errors.New("no stream\nno broker"), func() {})
	tests := []struct {
		name, method, path string
		config             web.Config
		want               answer
	}{
		{"live", "GET", "/livez", ill, answer{200, plain, "ok\n"}},
		{"ready", "GET", "/readyz", well, answer{200, plain, "ok\n"}},
		{"not ready", "GET", "/readyz", ill, answer{503, plain, "no stream\nno broker\n"}},
		{"head", "HEAD", "/readyz", ill, answer{503, plain, ""}},
		{"status", "GET", "/status", well, answer{200, asJSON, "{\n  \"a\": \"<&>\",\n  \"state\": \"streaming\"\n}\n"}},
		{"status that is no JSON", "GET", "/status", ill,
			answer{500, plain, "encode status: json: unsupported type: func()\n"}},
		{"post", "POST", "/readyz", well, answer{405, plain, "Method Not Allowed\n"}},
		{"delete", "DELETE", "/metrics", well, answer{405, plain, "Method Not Allowed\n"}},
		{"unknown", "GET", "/nothing", well, answer{404, plain, "404 page not found\n"}},
		{"no profiles", "GET", "/debug/pprof/", well, answer{404, plain, "404 page not found\n"}},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			if diff := cmp.Diff(test.want, ask(t, test.method, "http://"+start(t, test.config)+test.path)); diff != "" {
				t.Error(diff)
			}
		})
	}
}

func TestMetrics(t *testing.T) {
	t.Parallel()
	got := ask(t, "GET", "http://"+start(t, web.Config{})+"/metrics")
	for _, want := range []string{"\nanswer 42\n", "promhttp_metric_handler_errors_total"} {
		if got.Code != 200 || !strings.Contains(got.Body, want) {
			t.Errorf("%d, no %q in %s", got.Code, want, got.Body)
		}
	}
	if strings.Contains(got.Body, "go_goroutines") {
		t.Error("serves the default registry")
	}
}

func TestProfiles(t *testing.T) {
	t.Parallel()
	base := "http://" + start(t, web.Config{PProf: true})
	for path, code := range map[string]int{
		"/debug/pprof/": 200, "/debug/pprof/goroutine?debug=1": 200, "/debug/pprof/heap": 200, "/debug/pprof/symbol": 200,
		"/debug/pprof/cmdline": 404, "/debug/pprof/nothing": 404,
	} {
		if got := ask(t, "GET", base+path); got.Code != code {
			t.Errorf("%s: got %d, want %d", path, got.Code, code)
		}
	}
}

func TestListenFails(t *testing.T) {
	t.Parallel()
	addr := start(t, web.Config{})
	for _, bad := range []string{addr, "127.0.0.1:http-nothing", "no.port"} {
		s := webserver.New(web.Config{ListenAddress: bad}, prometheus.NewRegistry())
		err := s.Listen(t.Context())
		if err == nil || !strings.Contains(err.Error(), fmt.Sprintf("listen for HTTP on %q", bad)) || !strings.Contains(err.Error(), "-web.listen-address") {
			t.Errorf("%s: got %v", bad, err)
		}
		if s.Addr() != "" {
			t.Errorf("%s: addr %q", bad, s.Addr())
		}
	}
}

// A stop waits for a request that is being answered, but not for ever.
func TestStop(t *testing.T) {
	t.Parallel()
	for _, answers := range []bool{true, false} {
		t.Run(fmt.Sprintf("answers %t", answers), func(t *testing.T) {
			t.Parallel()
			asked, release := make(chan struct{}), make(chan struct{})
			hold := func() error {
				close(asked)
				<-release
				return nil
			}
			s := webserver.New(web.Config{ListenAddress: "127.0.0.1:0", Ready: hold}, prometheus.NewRegistry())
			if err := s.Listen(t.Context()); err != nil {
				t.Fatal(err)
			}
			ctx, cancel := context.WithCancel(t.Context())
			done, code := make(chan error, 1), make(chan int, 1)
			go func() { done <- s.Run(ctx) }()
			go func() { code <- get(t, nil, "http://"+s.Addr()+"/readyz", "", "") }()
			<-asked
			cancel()
			want := 0
			if answers {
				want = http.StatusOK
				close(release)
			}
			if got, err := <-code, <-done; got != want || err != nil {
				t.Errorf("answer %d, want %d; %v", got, want, err)
			}
			if !answers {
				close(release)
			}
		})
	}
}

// Thousands of connections that ask for nothing, as a faulty client or a scanner leaves them, do not keep a question out.
func TestRestingConnections(t *testing.T) {
	t.Parallel()
	addr := start(t, web.Config{})
	var resting []net.Conn
	defer func() {
		for _, c := range resting {
			c.Close()
		}
	}()
	for range 300 {
		c, err := new(net.Dialer).DialContext(t.Context(), "tcp", addr)
		if err != nil {
			t.Fatal(err)
		}
		resting = append(resting, c)
	}
	if got := ask(t, "GET", "http://"+addr+"/livez"); got.Code != http.StatusOK {
		t.Errorf("/livez answers %d", got.Code)
	}
	for i, c := range resting[:300-128] { // the server has closed those that came first
		if err := c.SetReadDeadline(time.Now().Add(9 * time.Second)); err != nil { // one less than for a header
			t.Fatal(err)
		}
		if _, err := c.Read(make([]byte, 1)); errors.Is(err, os.ErrDeadlineExceeded) {
			t.Fatalf("connection %d is still open", i)
		}
	}
}

// A browser opens connections before it needs them. Shutdown would wait for their requests.
func TestStopClosesAConnectionWithoutARequest(t *testing.T) {
	t.Parallel()
	asked, release := make(chan struct{}), make(chan struct{})
	hold := func() error {
		close(asked)
		<-release
		return nil
	}
	s := webserver.New(web.Config{ListenAddress: "127.0.0.1:0", Ready: hold}, prometheus.NewRegistry())
	if err := s.Listen(t.Context()); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	done, code := make(chan error, 1), make(chan int, 1)
	go func() { done <- s.Run(ctx) }()
	unused, err := new(net.Dialer).DialContext(ctx, "tcp", s.Addr())
	if err != nil {
		t.Fatal(err)
	}
	defer unused.Close() //nolint:errcheck // the server has closed it
	go func() { code <- get(t, nil, "http://"+s.Addr()+"/readyz", "", "") }()
	<-asked
	cancel()
	// The held request is answered only if that connection ends before the drain timeout closes both.
	_, _ = unused.Read(make([]byte, 1))
	close(release)
	if got, err := <-code, <-done; got != http.StatusOK || err != nil {
		t.Errorf("answer %d; %v", got, err)
	}
}
