package agreement_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// step is a part of the operator's script.
type step string

const (
	firstSetup           step = "the first -setup"
	relaying             step = "the relay"
	pruning              step = "the pruner"
	setupAsRelay         step = "-setup repeated as the relay's role"
	setupAsPruner        step = "-setup repeated as the pruner's role"
	setupAsAdministrator step = "-setup repeated as the administrator"
)

// A release that has not delivered or pruned within these limits is taken not to work. On a slow machine, that
// can hide a difference, but cannot invent one: the current programs always get the full timeout.
const (
	releaseTimeout = 15 * time.Second
	releasePasses  = 4
)

// behavior is what a script has observed.
type behavior struct {
	setups  map[step]exit
	records map[string]string // of a new event, by outbox; without what differs between events
	backlog []int             // the delivered events that were written before the relay started
	pruned  []string          // outboxes
	logins  map[step][]string // each role, and whether it used TLS
	// repaired reports that the last -setup has changed a database in which not every outbox was delivered,
	// or that the same programs would behave differently at their next start for another reason.
	repaired bool

	relayOutput  string
	prunerOutput string
}

type exit struct {
	code   int
	output string
}

func (b behavior) delivers() bool { return len(b.records) > 0 }

func (b behavior) prunerRejectsServer() bool { return strings.Contains(b.prunerOutput, "x509: ") }

// repeated leaves out what happens only once.
func (b behavior) repeated() behavior {
	setups := map[step]exit{}
	for at, result := range b.setups {
		if at != firstSetup {
			setups[at] = result
		}
	}
	b.setups, b.backlog = setups, nil
	return b
}

// script is an operator who, unlike the one of the other tests, follows only the changelog. Where one of its methods
// takes a behavior, that is nil for a release, and tells the current programs what to wait for.
type script struct {
	*world
	deployment deployment
	consumed   map[int]string // records, by event

	recordRepairs int
}

func (d deployment) newScript(t *testing.T, server *pgserver.Server) *script {
	if d.role != "" { // the next world on this server needs the same name
		t.Cleanup(func() { dropRole(t, server, d.role) })
	}
	return &script{world: newWorld(t, server, d.state), deployment: d, consumed: map[int]string{}}
}

func (s *script) useCurrentPrograms() {
	s.bin = ""
	s.env[0] = s.path()
	s.printed.WriteString("from here on, the current programs run\n")
}

// install is the script for a new environment.
func (s *script) install(want *behavior) behavior {
	if !s.empty {
		s.write("postgres")
	}
	if s.checkFirst { // this operator does not begin with -setup
		return s.operate(want)
	}
	first := s.setupAs(cmp.Or(s.admin, "postgres"))
	if want != nil && first.code != 0 { // nothing else is compared then
		return behavior{setups: map[step]exit{firstSetup: first}}
	}
	if s.deployment.afterSetup != nil {
		s.deployment.afterSetup(s.world)
	}
	b := s.operate(want)
	b.setups[firstSetup] = first
	return b
}

// operate runs the relay and the pruner, and repeats -setup. The administrator comes last, because its
// -setup could repair what the others would fail on.
func (s *script) operate(want *behavior) behavior {
	if want != nil {
		s.followChangelog()
	}
	b := behavior{setups: map[step]exit{}}
	before := s.written
	log := s.watchLogins()
	running := s.launch()
	b.records = s.probe(running, want)
	if !running.Running() {
		running.AwaitEnd(s.t, timeout) // its last line may still be in the pipe
	}
	b.relayOutput = loggedErrors(running.Stderr())
	if b.delivers() && !s.deployment.noPruner {
		b.pruned, b.prunerOutput = s.prunedTables(running, want)
	}
	if len(b.pruned) > 0 {
		s.awaitFirstStart(running, want)
	}
	b.backlog = s.backlog(before, want, running)
	b.logins = log.logins()
	if running.Running() && b.delivers() {
		running.Stop(s.t)
	} else if running.Running() {
		running.Kill(s.t)
	}
	fmt.Fprintf(&s.printed, "relay: %s\npruner: %s\n", b.relayOutput, b.prunerOutput)
	if !b.delivers() && want == nil {
		return b
	}
	s.awaitIdleSlot()
	b.setups[setupAsRelay] = s.setupAs("")
	if s.holds(`SELECT to_regrole('$pruner') IS NOT NULL`) {
		b.setups[setupAsPruner] = s.setupAs("$pruner")
	}
	b.setups[setupAsAdministrator] = s.setupAs(cmp.Or(s.admin, "postgres"))
	b.repaired = len(b.records) < len(s.tables) && !strings.Contains(b.setups[setupAsAdministrator].output, "nothing was changed")
	return b
}

// awaitFirstStart waits until the stream of a first start has delivered an event of its own. Until then, it may have
// to repeat polled events whose rows the pruner has deleted, which a stop reports with exit code 4.
func (s *script) awaitFirstStart(running *proctest.Relay, want *behavior) {
	if withholdsATable(running) || !strings.Contains(running.Stderr(), "first start: the relay polls") {
		return
	}
	s.poll(want, func(context.Context) bool {
		return strings.Contains(running.Stderr(), `"confirmed_lsn"`) || !running.Running()
	})
	s.probe(running, want)
}

// setupAs runs -setup as a role, or through the relay's own connection if that is "".
func (s *script) setupAs(role string) exit {
	command := slices.Concat([]string{"outbox-relay"}, s.args, []string{"-setup"})
	if role != "" {
		command = slices.Concat(s.deployment.setupEnv, command, []string{"-setup.url", s.url(role)})
	}
	out, code := s.run("", command...)
	fmt.Fprintf(&s.printed, "-setup as %q (exit code %d):\n%s", role, code, out)
	if s.chooseSnapshotMode(out) || s.repairRecord(out) {
		return s.setupAs(role)
	}
	return exit{code: code, output: out}
}

// poll waits until done, or for as long as the programs may take.
func (s *script) poll(want *behavior, done func(context.Context) bool) {
	limit := timeout
	if want == nil && !s.deployment.mustWork {
		limit = releaseTimeout
	}
	err := wait.Poll(wait.Context(s.t, limit), 20*time.Millisecond, func(ctx context.Context) error {
		if !done(ctx) {
			return errors.New("not yet")
		}
		return nil
	})
	if err != nil {
		fmt.Fprintf(&s.printed, "gave up after %s\n", limit)
	}
}

// probe writes an event to each outbox once the relay is ready, and returns the records that arrive.
func (s *script) probe(running *proctest.Relay, want *behavior) map[string]string {
	records := map[string]string{}
	var events map[string]int
	// A relay that cannot deliver every outbox is ready only until it notices that, which may be at once.
	partial := want != nil && len(want.records) < len(s.tables)
	s.poll(want, func(ctx context.Context) bool {
		withholds := want == nil && withholdsATable(running)
		started := (partial || withholds) && strings.Contains(running.Stderr(), `"message":"streaming"`)
		if events == nil && (started || isReady(ctx, running)) {
			events = s.writeByTable()
		}
		s.consume()
		for table, n := range events {
			if record, found := s.consumed[n]; found {
				records[table] = record
			}
		}
		expected := len(events)
		if want != nil {
			expected = min(expected, len(want.records))
		} else if withholds {
			expected = max(expected-1, 1)
		}
		return (events != nil && len(records) >= expected) || !running.Running()
	})
	return records
}

func withholdsATable(running *proctest.Relay) bool {
	return strings.Contains(running.Stderr(), "some outbox tables cannot be polled; polling the others")
}

func isReady(ctx context.Context, running *proctest.Relay) bool {
	addr, err := running.WaitAddr(ctx)
	if err != nil {
		return false
	}
	status, _, err := procs.Get(ctx, addr, "/readyz")
	return err == nil && status == http.StatusOK
}

func (s *script) writeByTable() map[string]int {
	existing := slices.DeleteFunc(slices.Clone(s.tables), func(table string) bool {
		return !s.holds("SELECT to_regclass('" + table + "') IS NOT NULL")
	})
	events := map[string]int{}
	for i, n := range s.write("postgres") {
		events[existing[i]] = n
	}
	return events
}

// eventNumber finds the payload in a record's value, with or without an envelope.
var eventNumber = regexp.MustCompile(`(^|"payload":)("?)(\d+)`)

func (s *script) consume() {
	for _, record := range s.consumer.PollFetches(nil).Records() { //nolint:staticcheck // a nil context does not wait
		match := eventNumber.FindSubmatch(record.Value)
		if match == nil {
			s.t.Fatalf("unexpected record %q", record.Value)
		}
		n, err := strconv.Atoi(string(match[3]))
		if err != nil {
			s.t.Fatal(err)
		}
		s.consumed[n] = describeRecord(record)
	}
}

var eventID = regexp.MustCompile(`^([0-9a-f-]{36}|\d+)$`)

func describeRecord(record *kgo.Record) string {
	text := fmt.Sprintf("key %s, value %s", record.Key, eventNumber.ReplaceAll(record.Value, []byte("${1}${2}N")))
	for _, header := range record.Headers {
		value := header.Value
		if header.Key == "id" {
			value = eventID.ReplaceAll(value, []byte("ID"))
		}
		text += fmt.Sprintf(", header %s=%s", header.Key, value)
	}
	return text
}

// backlog returns the delivered ones among the first events.
func (s *script) backlog(events int, want *behavior, running *proctest.Relay) (delivered []int) {
	s.poll(want, func(context.Context) bool {
		s.consume()
		delivered = nil
		for n := 1; n <= events; n++ {
			if _, found := s.consumed[n]; found {
				delivered = append(delivered, n)
			}
		}
		return want == nil || len(without(want.backlog, delivered)) == 0 || !running.Running()
	})
	return delivered
}

// prunedTables returns the outboxes from which the pruner deletes a new event, and its last errors. Any new event
// will do, because rows that precede the first pass, or that are written during a mode switch, may lack a proof.
func (s *script) prunedTables(running *proctest.Relay, want *behavior) (pruned []string, output string) {
	var options []string
	if withholdsATable(running) && (want == nil || len(want.pruned) == 0) {
		options = []string{"-confirm.timeout=3s"} // the relay never catches up on that table
	}
	result := s.prune(options...)
	rounds := []map[string]int{s.writeByTable()}
	deadline := time.Now().Add(timeout)
	for result.works && len(pruned) < len(rounds[0]) {
		if want == nil && !s.deployment.mustWork && len(rounds) > releasePasses {
			break
		}
		if (want != nil && len(pruned) >= len(want.pruned)) || time.Now().After(deadline) {
			break
		}
		rounds = append(rounds, s.writeByTable()) // the newest row stays
		result, pruned = s.prune(options...), nil
		for table := range rounds[0] {
			var payloads []string
			for _, events := range rounds {
				payloads = append(payloads, fmt.Sprintf("'%d'", events[table]))
			}
			if s.holds(fmt.Sprintf(`SELECT count(*) < %d FROM %s WHERE payload IN (%s)`, len(payloads), table, strings.Join(payloads, ", "))) {
				pruned = append(pruned, table)
			}
		}
	}
	slices.Sort(pruned)
	return pruned, result.cause
}
