// Package proctest gives tests the programs of this module, built once for all tests of a program, and takes care that no
// process of them is left. It is a thin layer over procs.
package proctest

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/outbox-relay/outbox-relay/test/harness/child"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/shared"
)

// built are the programs that the tests of this program share.
var built = shared.Server[*programs, struct{}]{Name: "folder of programs", Timeout: time.Minute, Start: newPrograms}

// M is what testing.M and goleak.TestingM have in common.
type M = shared.M

// WithShared wraps m so that the built programs are removed after the tests. It can be combined with those of pgtest
// and kafkatest.
func WithShared(m M) M { return built.StopAfter(m) }

type programs struct {
	*child.Reaper // removes dir also after a panic
	dir           string

	mu    sync.Mutex
	paths map[string]string // by import path and flags
}

func newPrograms(ctx context.Context, _ struct{}) (*programs, error) {
	if err := dependOnSources(ctx); err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp("", "outbox-bin-")
	if err != nil {
		return nil, fmt.Errorf("make a folder for programs: %w", err)
	}
	reaper, err := child.NewReaper("KILL", dir)
	return &programs{Reaper: reaper, dir: dir, paths: map[string]string{}}, err
}

// Build returns the path of a program of this module, which the first call with these flags of go build builds.
func Build(t testing.TB, pkg string, flags ...string) string {
	t.Helper()
	p := built.Get(t)
	p.mu.Lock()
	defer p.mu.Unlock()
	key := pkg + strings.Join(flags, "")
	if path, ok := p.paths[key]; ok {
		return path
	}
	path, err := procs.Build(t.Context(), pkg, filepath.Join(p.dir, strings.Join(flags, "")), flags...)
	if err != nil {
		t.Fatal(err)
	}
	p.paths[key] = path
	return path
}

// SetUp runs -setup with a relay's options, as a user does before the first start.
func SetUp(t testing.TB, options ...string) {
	t.Helper()
	if err := procs.SetUp(t.Context(), Build(t, procs.RelayPackage), options...); err != nil {
		t.Fatal(err)
	}
}

// Start runs the relay with the given arguments and additional environment (NAME=value). It is killed when the test
// ends, whatever came of it; a failed test gets its last lines.
func Start(t testing.TB, args, env []string) *procs.Proc {
	t.Helper()
	return StartProgram(t, procs.Config{Path: Build(t, procs.RelayPackage), Args: args, Env: env})
}

// StartProgram is Start for any program. A data race that its race detector has found fails the test.
func StartProgram(t testing.TB, config procs.Config) *procs.Proc {
	t.Helper()
	p, err := procs.Start(config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := p.Close(); err != nil {
			t.Errorf("clean up: %v", err)
		}
		if _, race, found := strings.Cut(p.Stderr(), "WARNING: DATA RACE"); found {
			t.Errorf("data race in pid %d:%.10000s", p.Pid(), race)
		} else if t.Failed() {
			t.Logf("last lines of pid %d:\n%s", p.Pid(), p.Tail(40))
		}
	})
	return p
}
