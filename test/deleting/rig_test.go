package deleting_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/printed"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
)

const (
	exitConfig   = 2
	exitOperator = 3

	// noRecovery is the documented setup for writers that delete their rows.
	noRecovery = "slot.recover=false"
	evidence   = "right after they are inserted"
)

// withBothWriters runs a test under a writer that keeps its rows, and under one that deletes them.
func withBothWriters(t *testing.T, test func(t *testing.T, deletes bool)) {
	t.Helper()
	for name, deletes := range map[string]bool{"keeps rows": false, "deletes rows": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, deletes)
		})
	}
}

// rig is a deployment and its current relay.
type rig struct {
	*deployment.Deployment
	t       *testing.T
	deletes bool
	relay   *proctest.Relay
}

// setUp runs -setup, which turns slot recovery on unless an option prevents it.
func setUp(t *testing.T, deletes bool, options ...string) *rig {
	t.Helper()
	config := deployment.Config{FakeKafka: true, DeleteRows: deletes, Options: options}
	return &rig{Deployment: deployment.Recommended(t, config), t: t, deletes: deletes}
}

// stream starts a relay, and waits until it reads its slot.
func (r *rig) stream(args ...string) {
	r.t.Helper()
	r.relay = r.Relay(args...).Listening(r.t)
	r.relay.AwaitSlot(r.t)
}

// runWithRecovery starts the relay and the writers, and waits until the checkpoint shows what kind of writers they are.
func (r *rig) runWithRecovery() {
	r.t.Helper()
	r.stream()
	r.Await(`SELECT checkpoint_at IS NOT NULL AND state ->> 'publications' IS NOT NULL FROM outbox_relay`)
	r.StartWriting()
	r.Await(`SELECT done > 0 AND (doubt IS NOT NULL) = $1 FROM outbox_relay`, r.deletes)
}

func (r *rig) stop() {
	r.t.Helper()
	r.relay.Stop(r.t)
	r.Await(`SELECT NOT EXISTS (SELECT FROM pg_replication_slots WHERE active)`)
}

// awaitStatistics waits until PostgreSQL has counted the writers' deletions.
func (r *rig) awaitStatistics() {
	r.t.Helper()
	r.Await(`SELECT pg_stat_get_tuples_deleted('outbox'::regclass) >= 10`)
}

// awaitError returns the error of the relay's first log line that contains a text.
func (r *rig) awaitError(text string) string {
	r.t.Helper()
	line, err := r.relay.WaitLog(r.Context(), 0, procs.Contains(text))
	if err != nil {
		r.t.Fatalf("wait for %q: %v", text, err)
	}
	message, _ := procs.LineField(line.Text, "error")
	return message
}

// run returns the output of a command that must exit with a code.
func (r *rig) run(code int, args ...string) string {
	r.t.Helper()
	command := r.Relay(args...)
	command.MustEnd(r.t, code)
	return command.Stdout() + command.Stderr()
}

var printedSignal = regexp.MustCompile(`[Ww]ait until (?:it|the relay) logs "([^"]+)"`)

// startAsAdvised runs the statements of a remedy, starts the relay with its options, and waits for what it says to wait for.
func (r *rig) startAsAdvised(remedy string) {
	r.t.Helper()
	message := printed.Read(r.t, remedy)
	for _, statement := range message.All(printed.Statement) {
		r.Exec(statement)
	}
	options := printed.Words(r.t, message.All(printed.StartOptions)...)
	r.relay = r.Relay(options...).Listening(r.t)
	if match := printedSignal.FindStringSubmatch(remedy); match != nil {
		r.relay.Await(r.t, 0, match[1])
	} else {
		r.relay.AwaitSlot(r.t)
	}
}

// resendAsAudited runs -verify, which must find missing rows, and then the command that it prints.
func (r *rig) resendAsAudited() {
	r.t.Helper()
	report := r.run(exitOperator, "-slot.recover=false", "-verify", "true")
	r.MustShell(printed.Commands(r.t, report, printed.Shell) + " -resend.confirm")
}

// requireInOrder requires phrases in a text, one after the other.
func requireInOrder(t *testing.T, text string, phrases ...string) {
	t.Helper()
	rest := text
	for _, phrase := range phrases {
		var found bool
		if _, rest, found = strings.Cut(rest, phrase); !found {
			t.Fatalf("%q is missing or too early in:\n%s", phrase, text)
		}
	}
}

func requireNone(t *testing.T, text string, phrases ...string) {
	t.Helper()
	for _, phrase := range phrases {
		if strings.Contains(text, phrase) {
			t.Errorf("%q is in:\n%s", phrase, text)
		}
	}
}
