package proctest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// Patience is for anything that takes milliseconds on an idle machine.
const Patience = 2 * time.Minute

// Relay is one process of the relay. Its methods fail the test where the relay does not do what they are called for.
type Relay struct {
	*procs.Proc
	Addr string // of its HTTP endpoint, after Listening
}

// Launch starts a relay and waits for nothing. An empty path is that of the ordinary program, unless the suite calls
// DetectRaces.
func Launch(t testing.TB, config procs.Config) *Relay {
	t.Helper()
	if config.Path == "" {
		config.Path = Build(t, procs.RelayPackage, launchFlags...)
	}
	config.Args = append([]string{"-web.listen-address", "127.0.0.1:0"}, config.Args...) // of an option given twice the last one counts
	return &Relay{Proc: StartProgram(t, config)}
}

// Listening waits until the HTTP endpoint is there.
func (r *Relay) Listening(t testing.TB) *Relay {
	t.Helper()
	var err error
	if r.Addr, err = r.WaitAddr(wait.Context(t, Patience)); err != nil {
		t.Fatal(err)
	}
	return r
}

// Streaming waits until the relay streams.
func (r *Relay) Streaming(t testing.TB) *Relay {
	t.Helper()
	r.Listening(t).Await(t, 0, "streaming")
	return r
}

// StreamsFromSlot matches the log line of a relay that begins to stream from its slot. A relay that polls until it has a slot
// also logs "streaming", and it opens the slot once for a trial, so pg_replication_slots cannot tell the two apart either.
var StreamsFromSlot = procs.All(procs.Field("message", "streaming"), procs.Contains(`"confirmed_lsn"`))

// AwaitSlot waits until the relay streams from its slot.
func (r *Relay) AwaitSlot(t testing.TB) {
	t.Helper()
	if _, err := r.WaitLog(wait.Context(t, Patience), 0, StreamsFromSlot); err != nil {
		t.Fatalf("wait for the stream from the slot: %v", err)
	}
}

// Await waits for a message of the log, from line number mark on.
func (r *Relay) Await(t testing.TB, mark int, message string) procs.Line {
	t.Helper()
	line, err := r.WaitLog(wait.Context(t, Patience), mark, procs.Field("message", message))
	if err != nil {
		t.Fatalf("wait for the message %q: %v", message, err)
	}
	return line
}

// AwaitReady waits until /readyz is green.
func (r *Relay) AwaitReady(t testing.TB) {
	t.Helper()
	if _, err := procs.WaitStatus(wait.Context(t, Patience), r.Addr, "/readyz", http.StatusOK); err != nil {
		t.Fatal(err)
	}
}

// AwaitRed waits until /readyz is 503 with all the phrases, and returns the reasons. On a busy
// machine, a delayed response of PostgreSQL can be a reason before the one that a test has caused.
func (r *Relay) AwaitRed(t testing.TB, within time.Duration, phrases ...string) (reasons string) {
	t.Helper()
	wait.Until(t, within, fmt.Sprintf("/readyz is 503 and says %q", phrases), func(ctx context.Context) error {
		body, err := procs.WaitStatus(ctx, r.Addr, "/readyz", http.StatusServiceUnavailable)
		reasons = string(body)
		if err == nil && slices.ContainsFunc(phrases, func(phrase string) bool { return !strings.Contains(reasons, phrase) }) {
			return errors.New("it says " + reasons)
		}
		return err
	})
	return reasons
}

// Get returns the body of an HTTP endpoint.
func (r *Relay) Get(t testing.TB, path string) string {
	t.Helper()
	_, body, err := procs.Get(wait.Context(t, Patience), r.Addr, path)
	if err != nil {
		t.Fatal(err)
	}
	return string(body)
}

// Status is the part of /status that tests look at.
type Status struct {
	State        string `json:"state"`
	Mode         string `json:"mode"`
	Ready        bool   `json:"ready"`
	ConfirmedLSN string `json:"confirmed_lsn"`
	Unacked      struct {
		Events int `json:"events"`
	} `json:"unacked"`
}

// Status asks for /status.
func (r *Relay) Status(ctx context.Context) (s Status, err error) {
	code, body, err := procs.Get(ctx, r.Addr, "/status")
	if err != nil {
		return s, err
	}
	if code != http.StatusOK {
		return s, errors.New(http.StatusText(code))
	}
	return s, json.Unmarshal(body, &s)
}

// AwaitStatus waits until /status is as wanted.
func (r *Relay) AwaitStatus(t testing.TB, what string, wanted func(Status) bool) {
	t.Helper()
	wait.Until(t, Patience, what, func(ctx context.Context) error {
		s, err := r.Status(ctx)
		if err == nil && !wanted(s) {
			err = fmt.Errorf("the status is %+v", s)
		}
		return err
	})
}

// AwaitUnacked waits until the relay has read so many events that Kafka has not acknowledged.
func (r *Relay) AwaitUnacked(t testing.TB, n int) {
	t.Helper()
	r.AwaitStatus(t, fmt.Sprintf("%d events are under way", n), func(s Status) bool { return s.Unacked.Events == n })
}

// Send sends a signal.
func (r *Relay) Send(t testing.TB, sig syscall.Signal) {
	t.Helper()
	if err := r.Signal(sig); err != nil {
		t.Fatalf("send %v: %v; last lines:\n%s", sig, err, r.Tail(20))
	}
}

// Kill ends a relay that must be running with SIGKILL.
func (r *Relay) Kill(t testing.TB) {
	t.Helper()
	if !r.Running() {
		t.Fatalf("the relay ended by itself; last lines:\n%s", r.Tail(40))
	}
	if err := r.Proc.Kill(); err != nil {
		t.Fatal(err)
	}
}

// Stop is SIGTERM, after which the relay must end with exit code 0.
func (r *Relay) Stop(t testing.TB) {
	t.Helper()
	r.Send(t, syscall.SIGTERM)
	if code := r.AwaitEnd(t, Patience); code != 0 {
		t.Fatalf("exit code %d after SIGTERM, want 0; last lines:\n%s", code, r.Tail(20))
	}
}

// AwaitEnd waits for the end of the process and returns its exit code.
func (r *Relay) AwaitEnd(t testing.TB, within time.Duration) int {
	t.Helper()
	code, err := r.Wait(wait.Context(t, within))
	if err != nil {
		t.Fatalf("wait for the relay's end: %v", err)
	}
	return code
}

// MustEnd waits for the end and demands an exit code, and words in what the relay wrote.
func (r *Relay) MustEnd(t testing.TB, code int, words ...string) {
	t.Helper()
	got := r.AwaitEnd(t, Patience)
	output := r.Stdout() + r.Stderr()
	if got != code {
		t.Fatalf("exit code %d, want %d:\n%s", got, code, output)
	}
	for _, word := range words {
		if !strings.Contains(output, word) {
			t.Errorf("the output does not contain %q:\n%s", word, output)
		}
	}
}
