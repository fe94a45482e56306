// Package webserver serves the routes of package web on a port. Only binaries may import it: its dependencies
// register profiling and tracing handlers on http.DefaultServeMux.
package webserver

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/pprof"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	toolkit "github.com/prometheus/exporter-toolkit/web"
	"github.com/rs/zerolog"
	"golang.org/x/sync/errgroup"

	"github.com/outbox-relay/outbox-relay/internal/base/textfile"
	"github.com/outbox-relay/outbox-relay/internal/process/systemd"
	"github.com/outbox-relay/outbox-relay/internal/process/web"
)

const (
	readTimeout = 10 * time.Second // for a whole request; none of ours has a body
	idleTimeout = 2 * time.Minute  // longer than any scrape interval in use, so that Prometheus keeps its connection
	// writeTimeout ends a scrape by a client that does not read. It leaves room for a CPU profile of 30 s, which
	// pprof refuses when it is longer than this.
	writeTimeout = 90 * time.Second
	// drainTimeout bounds the wait for requests that are being answered when the daemon stops.
	drainTimeout  = 2 * time.Second
	maxHeaderSize = 16 << 10
)

// Server serves one daemon's endpoint. Use New, Listen, and Run or Together in this order.
type Server struct {
	config   web.Config
	log      *slog.Logger
	http     *http.Server
	listener net.Listener
}

// New returns a server for the metrics in reg. It opens nothing yet.
func New(config web.Config, reg *prometheus.Registry) *Server {
	if config.PProf {
		config.Profiles = profiles()
	}
	log := slog.New(zerolog.NewSlogHandler(config.Log))
	idle := new(resting)
	s := &Server{config: config, log: log, http: &http.Server{
		Handler:           web.Routes(config, reg),
		ReadHeaderTimeout: readTimeout,
		ReadTimeout:       readTimeout,
		WriteTimeout:      writeTimeout,
		IdleTimeout:       idleTimeout,
		MaxHeaderBytes:    maxHeaderSize,
		ConnState:         idle.changed,
		ErrorLog:          slog.NewLogLogger(log.Handler(), slog.LevelDebug), // what a client did wrong is not worth more
	}}
	s.http.RegisterOnShutdown(idle.closeAll)
	return s
}

// Listen opens the address. It is separate from Run so that a daemon finds out before it starts its work that the
// port is taken, or ConfigFile wrong.
func (s *Server) Listen(ctx context.Context) error {
	if err := textfile.CheckPaths(s.config.ConfigFile); err != nil {
		return fmt.Errorf("web.config.file: %w", err)
	}
	if err := toolkit.Validate(s.config.ConfigFile); err != nil {
		return fmt.Errorf("web.config.file %s: %w", s.config.ConfigFile, err)
	}
	l, err := new(net.ListenConfig).Listen(ctx, "tcp", s.config.ListenAddress)
	if err != nil {
		return fmt.Errorf("listen for HTTP on %q: %w; another relay or pruner may be using the port. "+
			"Set -web.listen-address to a free local host:port, such as 127.0.0.1:9290, or :9290 for all interfaces. "+
			"If both programs read one file, give the pruner its own address there with pruner.web.listen-address", s.config.ListenAddress, err)
	}
	s.listener = l
	return nil
}

// Addr returns the address that is served, with the real port. It is empty before Listen.
func (s *Server) Addr() string {
	if s.listener == nil {
		return ""
	}
	return s.listener.Addr().String()
}

// Run serves until ctx ends, then lets requests finish for at most 2 s and returns nil. It returns an error when
// serving fails earlier. It must be called once, after Listen.
func (s *Server) Run(ctx context.Context) error {
	served := make(chan error, 1)
	go func() { served <- s.serve() }()
	select {
	case err := <-served:
		return fmt.Errorf("serve HTTP on %s: %w", s.Addr(), err)
	case <-ctx.Done():
	}
	drain, cancel := context.WithTimeout(context.WithoutCancel(ctx), drainTimeout)
	defer cancel()
	if err := s.http.Shutdown(drain); err != nil {
		// A request is still running, most likely a profile. It gets cut off, which is no failure of the daemon.
		_ = s.http.Close()
	}
	if err := <-served; !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("serve HTTP on %s: %w", s.Addr(), err)
	}
	return nil
}

// serve serves plain HTTP, or what the file says. TLS and basic authentication are those of the Prometheus exporters, by
// their own library, so that the file means the same here as for every other exporter. It is read again for each
// connection and request.
func (s *Server) serve() error {
	if s.config.ConfigFile == "" {
		return s.http.Serve(s.listener)
	}
	return toolkit.Serve(s.listener, s.http, &toolkit.FlagConfig{WebConfigFile: &s.config.ConfigFile}, s.log)
}

// Together runs a daemon with its endpoint and what goes on beside them, and tells systemd. The work's end ends all;
// the endpoint goes on answering while the work drains after ctx is done.
func (s *Server) Together(ctx context.Context, env []string, work func(context.Context) error, beside ...func(context.Context)) error {
	side, stop := context.WithCancel(context.WithoutCancel(ctx))
	defer stop()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var g errgroup.Group
	g.Go(func() error {
		defer stop()
		return work(ctx)
	})
	g.Go(func() error {
		defer cancel() // without its endpoint the daemon cannot be watched
		return s.Run(side)
	})
	for _, run := range append(beside, func(side context.Context) { systemd.Report(side, env, s.supervisorStatus, s.config.Log) }) {
		g.Go(func() error {
			run(side)
			return nil
		})
	}
	return g.Wait()
}

func (s *Server) supervisorStatus() error {
	err := s.config.Ready()
	if err != nil && s.config.Available != nil && s.config.Available() == nil {
		return systemd.Standby{Reason: err}
	}
	return err
}

// maxResting is how many connections may be open without a request.
const maxResting = 128

// resting keeps connections that ask for nothing from taking all that the process may open, which would silence /livez and
// keep the daemon itself from connecting: one too many takes the place of the one that has rested longest.
type resting struct {
	mu    sync.Mutex
	since map[net.Conn]time.Time
}

// changed is called by the server for each new state of a connection.
func (r *resting) changed(c net.Conn, state http.ConnState) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.since == nil {
		r.since = make(map[net.Conn]time.Time)
	}
	delete(r.since, c)
	if state != http.StateNew && state != http.StateIdle {
		return
	}
	r.since[c] = time.Now()
	if len(r.since) <= maxResting {
		return
	}
	oldest := c
	for other, at := range r.since {
		if at.Before(r.since[oldest]) {
			oldest = other
		}
	}
	delete(r.since, oldest)
	_ = oldest.Close() // it was let go, whatever comes of that
}

// closeAll keeps a connection that a browser has opened in advance from delaying the exit: Shutdown would wait for its request.
func (r *resting) closeAll() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for c := range r.since {
		_ = c.Close() // the server is ending
	}
}

func profiles() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /debug/pprof/", pprof.Index) // without pprof.Cmdline, which would show flags that hold a password
	mux.HandleFunc("GET /debug/pprof/profile", pprof.Profile)
	mux.HandleFunc("GET /debug/pprof/symbol", pprof.Symbol)
	mux.HandleFunc("GET /debug/pprof/trace", pprof.Trace)
	return mux
}
