package runbook_test

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/base/shell"
	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/judge"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
)

// procedures has a test for each section with code blocks. The test must execute all of them.
var procedures = map[string]func(*testing.T, *section){
	"How urgent is it?":       testHeadroomQuery,
	"Raising the size limits": testRaiseSizeLimits,

	"Releasing the slot":        testReleaseSlot,
	"Repairing the publication": testRepairPublication,
	publishingByHand:            testPublishByHand,
	manualRecovery:              testManualRecovery,
	"OutboxRelaySlotCreated":    testSlotCreated,
	withoutRecovery:             testGrantSelect,
	deletingWriters:             testLostSlotOfDeletingWriters,
	keepingRows:                 testStartKeepingRows,
	tableForMessages:            testFromMessagesToRows,
	futureEvents:                testOnlyFutureEvents,
	draining:                    testDrain,
	missingEvents:               testSlotReplaced,
	"OutboxRelaySlotInDanger":   testRaiseWALLimit,
	"Ending a long transaction": testEndLongTransaction,
	"OutboxRelayDeadLetters":    testResendDeadLetters,
	"OutboxRelaySlotUnobserved": testRaiseConnectionLimit,
	"OutboxRelayUpdatesIgnored": testStopPublishingUpdates,
	"OutboxPrunerFailing":       testRestorePrunerPrivileges,
	"OutboxPrunerRowsUnproven":  testReleaseUnprovenRows,
}

func TestProcedures(t *testing.T) {
	for heading, test := range procedures {
		t.Run(heading, func(t *testing.T) {
			t.Parallel()
			test(t, findSection(t, heading))
		})
	}
}

func findSection(t *testing.T, heading string) *section {
	t.Helper()
	sections := readProcedures(t)
	i := slices.IndexFunc(sections, func(s *section) bool { return s.heading == heading })
	if i < 0 {
		t.Fatalf("the runbook has no section %q", heading)
	}
	return sections[i]
}

// pageSection returns a section of any page in docs.
func pageSection(t *testing.T, page, heading string) *section {
	t.Helper()
	sections := readPage(t, "../../docs/"+page)
	i := slices.IndexFunc(sections, func(s *section) bool { return s.heading == heading })
	if i < 0 {
		t.Fatalf("%s has no section %q", page, heading)
	}
	return sections[i]
}

// timedTable has a time column and no position column.
const timedTable = `CREATE TABLE outbox (` + deployment.Columns + `, created_at timestamptz NOT NULL DEFAULT clock_timestamp(), PRIMARY KEY (id))`

// operator follows sections of the runbook in a deployment.
type operator struct {
	*deployment.Deployment
	t     *testing.T
	relay *proctest.Relay

	variables string  // shell assignments that precede every block
	pending   []block // not executed yet
}

// newOperator starts a relay and the application in the setup of docs/production.md. It adds exactly-once
// delivery, so that any duplicate is the work of a procedure. The test fails unless it executes the whole section.
func newOperator(t *testing.T, s *section, config deployment.Config) *operator {
	t.Helper()
	config.Options = append([]string{
		"topic.creation.enable=true",
		"transactional.id=" + kafkatest.UniquePrefix(t) + "outbox",
		"table.fields.additional.placement=type:header:eventType",
		"table.field.event.headers=headers",
	}, config.Options...)
	polls := slices.Contains(config.Options, "mode=polling")
	if !polls {
		config.Options = append(config.Options, "slot.recover=true")
	}
	o := &operator{Deployment: deployment.Recommended(t, config), t: t, pending: s.blocks}
	o.relay = o.Relay().Streaming(t)
	if !polls {
		o.awaitCheckpoint()
	}
	o.begin()
	return o
}

// newManualOperator is newOperator for a database that was prepared by hand, without slot recovery.
func newManualOperator(t *testing.T, s *section, config deployment.Config) *operator {
	t.Helper()
	if config.Table == "" {
		config.Table = timedTable
	}
	o := &operator{Deployment: deployment.New(t, config).RecordSlot(), t: t, pending: s.blocks}
	o.shareConfig()
	o.CreateSlot()
	o.relay = o.Relay().Streaming(t)
	o.begin()
	return o
}

func (o *operator) begin() {
	o.t.Helper()
	o.t.Cleanup(func() {
		if len(o.pending) > 0 && !o.t.Failed() {
			o.t.Errorf("this block was not executed:\n%s", o.pending[0].text)
		}
	})
	o.StartWriting()
	o.AwaitDelivery()
}

func (o *operator) awaitCheckpoint() {
	o.t.Helper()
	o.Await(`SELECT bool_and(mode = 'replication' AND checkpoint_at IS NOT NULL AND NOT fresh) FROM outbox_relay WHERE name = 'outbox_relay'`)
}

// sharedConfig is the one file that the manual gives to both programs.
const sharedConfig = "outbox.conf"

// shareConfig adds the pruner's options to the relay's file, and links sharedConfig to it.
func (o *operator) shareConfig() {
	o.t.Helper()
	o.MustShell(`sed 's/^/pruner./' outbox-pruner.conf >> outbox-relay.conf; ln -s outbox-relay.conf ` + sharedConfig)
}

// follow continues with a section that the current one links to.
func (o *operator) follow(heading string) {
	o.pending = append(o.pending, findSection(o.t, heading).blocks...)
}

// visit executes the only block of another section.
func (o *operator) visit(heading string) (output string) {
	o.t.Helper()
	o.pending = append(slices.Clone(findSection(o.t, heading).blocks), o.pending...)
	return o.next()
}

func (o *operator) set(name, value string) {
	o.variables += name + "=" + shell.Quote(value) + "\n"
}

// setSinceToNow sets SINCE to the start of the oldest transaction whose events may be undelivered.
func (o *operator) setSinceToNow() {
	o.t.Helper()
	o.set("SINCE", deployment.Query[string](o.Deployment, `SELECT min(xact_start)::text FROM pg_stat_activity WHERE usename = 'postgres'`))
	o.AwaitDelivery()
}

func (o *operator) take() block {
	o.t.Helper()
	if len(o.pending) == 0 {
		o.t.Fatal("the section has no further block")
	}
	b := o.pending[0]
	o.pending = o.pending[1:]
	return b
}

// next executes the next block and returns its output. The comment before a block says how:
//
//	yours    assigns example values; those that the test has set take precedence
//	stays    starts the relay
//	exits N  ends with that code
func (o *operator) next() (output string) {
	o.t.Helper()
	b := o.take()
	script, wantCode := o.variables+b.text, 0
	code, exits := strings.CutPrefix(b.mark, "exits ")
	switch {
	case b.language == "sql":
		script = `psql "$ADMIN_URL" -X -v ON_ERROR_STOP=1 -c ` + shell.Quote(b.text)
	case b.language != "sh":
		o.t.Fatalf("cannot execute a block in language %q:\n%s", b.language, b.text)
	case b.mark == "yours":
		o.variables = o.variables + b.text + o.variables
		return ""
	case b.mark == "stays":
		o.startRelay(b)
		return ""
	case exits:
		var err error
		wantCode, err = strconv.Atoi(code)
		o.must(err)
	}
	output, got := o.Shell(script)
	if got != wantCode {
		o.t.Fatalf("exit code %d, want %d, from\n%s\n%s", got, wantCode, script, output)
	}
	return output
}

func (o *operator) startRelay(b block) {
	o.t.Helper()
	o.relay = (&proctest.Relay{Proc: o.startProgram(b)}).Streaming(o.t)
}

func (o *operator) startProgram(b block) *procs.Proc {
	o.t.Helper()
	last := strings.LastIndex(strings.TrimRight(b.text, "\n"), "\n") + 1 // earlier lines prepare its configuration
	script := o.variables + b.text[:last] + "exec " + b.text[last:]
	config := procs.Config{Path: "bash", Args: []string{"-euc", script}, Dir: o.Dir, Env: o.Env()}
	return proctest.StartProgram(o.t, config)
}

// requireOutput executes the next block, whose output must contain each of the words.
func (o *operator) requireOutput(words ...string) {
	o.t.Helper()
	requireWords(o.t, o.next(), words...)
}

// requireComplete requires every event to have arrived, in any order.
func (o *operator) requireComplete() {
	o.t.Helper()
	report := o.Judge()
	report.Inversions = nil
	o.must(report.AtLeastOnce())
}

// requireNewestLast requires each key's last record to be its newest event. The writers must have stopped.
func (o *operator) requireNewestLast() {
	o.t.Helper()
	if stale := judge.StaleKeys(o.Committed(), o.Consumer.Records()); len(stale) > 0 {
		o.t.Errorf("keys that end on an old event: %v", stale)
	}
}

func (o *operator) metric(name string) float64 {
	o.t.Helper()
	var sum float64
	for line := range strings.Lines(o.relay.Get(o.t, "/metrics")) {
		if strings.HasPrefix(line, "outbox_relay_"+name+"{") {
			var value float64
			_, err := fmt.Sscan(line[strings.LastIndex(line, " "):], &value)
			o.must(err)
			sum += value
		}
	}
	return sum
}

func (o *operator) find(text, pattern string) string {
	o.t.Helper()
	found := regexp.MustCompile(pattern).FindString(text)
	if found == "" {
		o.t.Fatalf("nothing matches %q in:\n%s", pattern, text)
	}
	return found
}

func (o *operator) must(err error) {
	o.t.Helper()
	if err != nil {
		o.t.Fatal(err)
	}
}
