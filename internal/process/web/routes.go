// Package web defines a daemon's read-only HTTP routes: metrics, probes and status. Package webserver serves them.
package web

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"github.com/rs/zerolog"

	"github.com/outbox-relay/outbox-relay/internal/config/options"
)

// Config says where and what to serve.
type Config struct {
	ListenAddress string // host:port; port 0 takes a free one
	PProf         bool   // serve Go's profiles under /debug/pprof/

	// Ready is what /readyz says: nil while the daemon does its work, otherwise the reasons, one a line. Like Status it is
	// called by several goroutines at the same time, and must not wait for a network.
	Ready func() error
	// Available is the same for /availablez, which also passes for a standby; nil for no such route.
	Available func() error
	// Status returns what /status shows as JSON.
	Status func(*http.Request) any
	// StatusEvents serves /status/events; nil for no such route.
	StatusEvents http.HandlerFunc
	// FrontPage is what is served at /; nil leads to /status.
	FrontPage http.Handler
	// Profiles serves /debug/pprof/; nil for no such route.
	Profiles http.Handler

	// ConfigFile turns on TLS and basic authentication, in the form of the Prometheus exporter-toolkit; "" for neither.
	ConfigFile string
	Log        zerolog.Logger
}

// Declare declares the options of the endpoint. port is that of the default address.
func (c *Config) Declare(g *options.Group, port int) {
	g.String(&c.ListenAddress, "web.listen-address", defaultAddress(port),
		"`host:port` for /metrics, /livez, /readyz and /status; without a host, it listens on all interfaces, as the container image does by default", options.NotEmpty())
	g.String(&c.ConfigFile, "web.config.file", "", "`file` that enables TLS and basic authentication, in the Prometheus exporter-toolkit format", options.Path())
	g.Bool(&c.PProf, "web.pprof", false, "serve pprof profiles under /debug/pprof/")
}

// Routes builds the mux. A pattern with GET takes HEAD too and makes the mux answer 405 to everything else.
func Routes(config Config, reg *prometheus.Registry) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", metrics(reg))
	mux.HandleFunc("GET /livez", live)
	mux.HandleFunc("GET /readyz", ready(config.Ready))
	if config.Available != nil {
		mux.HandleFunc("GET /availablez", ready(config.Available))
	}
	mux.HandleFunc("GET /status", status(config.Status))
	if config.StatusEvents != nil {
		mux.Handle("GET /status/events", config.StatusEvents)
	}
	if config.FrontPage == nil {
		config.FrontPage = http.RedirectHandler("/status", http.StatusFound)
	}
	mux.Handle("GET /{$}", config.FrontPage)
	if config.Profiles != nil {
		mux.Handle("GET /debug/pprof/", config.Profiles)
	}
	return uncached(mux)
}

// metrics serves what can be collected even if one collector fails, and counts the failure in a metric.
func metrics(reg *prometheus.Registry) http.Handler {
	return promhttp.HandlerFor(reg, promhttp.HandlerOpts{ErrorHandling: promhttp.ContinueOnError, Registry: reg})
}

// live answers ok as long as the process answers at all. If it depended on the database or the brokers, an outage of theirs
// would become a storm of restarts.
func live(w http.ResponseWriter, _ *http.Request) { text(w, http.StatusOK, "ok\n") }

// ready answers ok, or 503 with the reasons.
func ready(ask func() error) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if err := ask(); err != nil {
			text(w, http.StatusServiceUnavailable, err.Error()+"\n")
			return
		}
		live(w, r)
	}
}

// status answers with the state as indented JSON, with & and < as they are, because people read it.
func status(tell func(*http.Request) any) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var body bytes.Buffer
		e := json.NewEncoder(&body)
		e.SetIndent("", "  ")
		e.SetEscapeHTML(false)
		if err := e.Encode(tell(r)); err != nil {
			text(w, http.StatusInternalServerError, fmt.Sprintf("encode status: %v\n", err))
			return
		}
		w.Header().Set("Content-Type", "application/json")
		WriteBody(w, r, body.Bytes())
	}
}

func text(w http.ResponseWriter, code int, body string) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.WriteHeader(code)
	_, _ = w.Write([]byte(body)) // a client that went away is not our concern
}

// uncached keeps proxies and browsers from showing an old state, and from guessing a type.
func uncached(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Cache-Control", "no-store")
		w.Header().Set("X-Content-Type-Options", "nosniff")
		next.ServeHTTP(w, r)
	})
}
