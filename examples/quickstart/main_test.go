package main

import (
	"bytes"
	"context"
	"errors"
	"io"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/test/harness/need"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
)

// screen is an output that calls done once, when a pattern is on it.
type screen struct {
	mu      sync.Mutex
	text    bytes.Buffer
	pattern *regexp.Regexp
	done    func(found []string)
}

func (s *screen) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	n, err := s.text.Write(p)
	if found := s.pattern.FindStringSubmatch(s.text.String()); found != nil && s.done != nil {
		s.done(found)
		s.done = nil
	}
	return n, err
}

// TestQuickstart watches an order from its first event to its last, then presses Ctrl-C.
func TestQuickstart(t *testing.T) {
	need.FullSuite(t, "PostgreSQL")
	var records string
	for _, eventType := range []string{"OrderPlaced", "OrderExtended", "OrderShipped"} {
		records += `outbox\.event\.order +1 +[0-9a-f-]{36} +` + eventType + ` +[\d.]+ ms +\{.*\}\n`
	}
	for _, mode := range []progress.Mode{progress.Streams, progress.Polls} {
		t.Run(string(mode), func(t *testing.T) {
			ctx, cancel := context.WithCancel(t.Context()) // no timeout, which would include the build
			defer cancel()
			out := &screen{pattern: regexp.MustCompile(records), done: func([]string) { cancel() }}
			if err := run(ctx, out, options{mode: mode}); err != nil {
				t.Error(err)
			}
			text := out.text.String()
			if strings.Contains(text, "\nwarning ") {
				t.Errorf("the demo begins with a warning:\n%s", text)
			}
			if out.done != nil || !strings.Contains(text, "arrived, each once") || strings.Contains(text, "-slot.recover") != (mode == progress.Streams) {
				t.Errorf("unexpected output:\n%s", text)
			}
		})
	}
}

func TestOnceWithPrebuiltRelay(t *testing.T) {
	need.FullSuite(t, "PostgreSQL")
	path, err := procs.Build(t.Context(), procs.RelayPackage, t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	o, err := parseOptions([]string{"-once", "-relay", path}, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	if err := run(t.Context(), &out, o); err != nil {
		t.Error(err)
	}
	if text := out.String(); !strings.Contains(text, "1000 events of 200 orders arrived, each once") || strings.Contains(text, "building") {
		t.Errorf("unexpected output:\n%s", text)
	}
}

func TestInvalidOptionsAreRejected(t *testing.T) {
	for _, args := range [][]string{{"-mode", "wal"}, {"once"}, {"-twice"}} {
		var out strings.Builder
		if _, err := parseOptions(args, &out); err == nil || !strings.Contains(out.String(), args[len(args)-1]) {
			t.Errorf("%q: got %v and the output %q", args, err, out.String())
		}
	}
}

func TestCompareFindsEachKindOfDifference(t *testing.T) {
	a, b, other := row{ID: "a", Key: "1"}, row{ID: "b", Key: "1"}, row{ID: "c", Key: "2"}
	for name, test := range map[string]struct {
		received []row
		ok       bool
	}{
		"keys interleaved": {[]row{other, a, b}, true},
		"missing":          {[]row{a, other}, false},
		"duplicate":        {[]row{a, a, b, other}, false},
		"reordered":        {[]row{b, a, other}, false},
		"changed":          {[]row{a, {ID: "b", Key: "1", Value: "x"}, other}, false},
		"unknown key":      {[]row{a, b, other, {ID: "d", Key: "3"}}, false},
	} {
		if err := compare([]row{a, b, other}, test.received); (err == nil) != test.ok {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

func TestRelayKilled(t *testing.T) {
	need.FullSuite(t, "PostgreSQL")
	out := &screen{pattern: regexp.MustCompile(`(?s)pid (\d+),.*OrderPlaced`), done: func(found []string) {
		pid, err := strconv.Atoi(found[1])
		if err != nil || syscall.Kill(pid, syscall.SIGKILL) != nil {
			t.Errorf("could not kill the relay, pid %q", found[1])
		}
	}}
	if err := run(t.Context(), out, options{mode: progress.Streams}); !errors.Is(err, errEnded) {
		t.Errorf("got %v, want %v", err, errEnded)
	}
}
