// Package shared gives tests their servers: one for all tests of a program, started by the first that asks and stopped
// after the last, or one for a test alone.
package shared

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/outbox-relay/outbox-relay/test/harness/need"
)

// M is what testing.M and goleak.TestingM have in common.
type M interface{ Run() int }

// Server is a kind of servers. A package variable holds it on purpose: a test program has no other place that all its
// tests reach. C is what a server is like.
type Server[T io.Closer, C any] struct {
	Name    string        // in messages
	Timeout time.Duration // bounds the start
	Start   func(context.Context, C) (T, error)
	// Fetch downloads or builds what Start needs. It runs first, and Timeout does not apply to it. It may be nil.
	Fetch func(context.Context, C) error
	Log   func(T) string // the end of its log, for a test that failed; may be nil
	// Clients are the programs with which the suites use such a server.
	Clients []string
	// Config describes the server that all tests share.
	Config C

	once    sync.Once
	server  T
	started bool
	err     error
}

// Get returns the server that all tests share; the first call starts it. If it does not start, every test that asks fails.
func (s *Server[T, C]) Get(t testing.TB) T {
	t.Helper()
	need.FullSuite(t, "a "+s.Name)
	need.InSuites(t, s.Clients...)
	s.once.Do(func() {
		s.server, s.err = s.start(context.Background(), s.Config)
		s.started = s.err == nil
	})
	if s.err != nil {
		need.Installed(t, s.err)
		t.Fatalf("shared %s: %v", s.Name, s.err)
	}
	return s.server
}

// New starts a server for this test alone, which ends with it.
func (s *Server[T, C]) New(t testing.TB, config C) T {
	t.Helper()
	need.FullSuite(t, "a "+s.Name)
	need.InSuites(t, s.Clients...)
	server, err := s.start(t.Context(), config)
	if err != nil {
		need.Installed(t, err)
		t.Fatalf("start a %s: %v", s.Name, err)
	}
	t.Cleanup(func() {
		if t.Failed() && s.Log != nil {
			t.Logf("end of the log of the %s:\n%s", s.Name, s.Log(server))
		}
		if err := server.Close(); err != nil {
			t.Errorf("close a %s: %v", s.Name, err)
		}
	})
	return server
}

func (s *Server[T, C]) start(ctx context.Context, config C) (server T, err error) {
	if s.Fetch != nil {
		if err := s.Fetch(ctx, config); err != nil {
			return server, err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, s.Timeout)
	defer cancel()
	return s.Start(ctx, config)
}

// StopAfter wraps m so that the shared server is stopped after the tests.
func (s *Server[T, C]) StopAfter(m M) M { return stopper(func() int { return s.run(m) }) }

type stopper func() int

// Run implements M.
func (s stopper) Run() int { return s() }

func (s *Server[T, C]) run(m M) int {
	code := m.Run()
	s.once.Do(func() { s.err = errors.New("the tests are over") })
	if !s.started {
		return code
	}
	if err := s.server.Close(); err != nil {
		fmt.Fprintf(os.Stderr, "stop the shared %s: %v\n", s.Name, err)
		return max(code, 1)
	}
	return code
}
