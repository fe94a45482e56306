package agreement_test

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/printed"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

func TestCommonRemedies(t *testing.T) { resolveAll(t, commonIncidents()) }

func TestRemedies(t *testing.T) {
	resolveAll(t, slices.Concat(incidentsRepairedByStart(), incidentsRepairedBySetup(), incidentsRepairedByHand(), pairsOfIncidents()))
}

func resolveAll(t *testing.T, incidents []incident) {
	var states []state
	plays := map[string]func(*world){}
	for _, i := range incidents {
		stopped := i.state
		stopped.history, stopped.pending, stopped.complete = relayed, true, true
		states = append(states, stopped)
		plays[stopped.name] = func(w *world) { w.resolve(i, nil) }
		if !i.whileRunning {
			continue
		}
		running := stopped
		running.name, running.pending, running.damage = i.name+" while running", false, nil
		states = append(states, running)
		plays[running.name] = func(w *world) {
			relay := w.launch().Listening(w.t)
			relay.AwaitSlot(w.t)
			w.exec(i.damage...)
			if i.exits {
				w.write("postgres")
				relay.AwaitEnd(w.t, timeout)
				if last := relay.LastError(w.t); !strings.Contains(last, i.logs) {
					w.t.Errorf("the relay exits with another remedy:\n%s", last)
				}
			}
			w.resolve(i, relay)
		}
	}
	playAll(t, pgtest.Shared(t), states, func(w *world) { plays[w.name](w) })
}

// resolve follows the advice for an incident while the application writes. relay is nil if none is running.
func (w *world) resolve(i incident, relay *proctest.Relay) {
	checkpointed := len(w.records)
	w.write("postgres")
	// If the publication is repaired before the relay notices the hidden row, the next event overtakes that row and is
	// sent again (docs/design/exceptions.md). So the operator acts only after the relay has polled the row.
	if relay != nil && !i.exits && i.remedy == byHand {
		w.verifyDelivery()
	}
	findings := w.databaseProblems()
	w.requireRemedy("-check", fmt.Sprint(findings), i.remedy)
	w.requireOneSetupCommand(findings)
	switch {
	case i.logs != "":
		if relay == nil {
			relay = w.launch()
		}
		w.followLog(i, relay)
	case i.remedy == byStart:
		w.requireStartAsRepair(findings)
	default:
		w.repair(findings)
	}
	var unstored []int // a relay that could not store its progress sends these again, whatever the remedy
	if slices.Contains(i.damage, revokeGrants) {
		w.arrived(nil)
		unstored = append(slices.Clone(w.records[checkpointed:]), w.waitingBesideAClone()...)
	}
	w.write("postgres")
	if result := w.observe(w.launch(), nil); !result.works {
		w.t.Fatalf("the relay does not work after the remedy: %s", result.cause)
	}
	w.await(`SELECT bool_and(mode = 'replication' AND checkpoint_at IS NOT NULL) FROM outbox_relay JOIN pg_class c ON c.oid = outbox`)
	w.write("postgres")
	w.verifyDelivery()
	w.requireOrder()
	w.requireNoDuplicates(unstored)
}

// waitingBesideAClone returns the first table's events that wait in the slot, if that table has a clone. The next relay
// may stream them before it notices the clone's rows, whose recovery begins at the last checkpoint.
func (w *world) waitingBesideAClone() (events []int) {
	for event, table := range w.tableOf {
		if len(w.tables) > 1 && table == w.tables[0] && !w.delivered[event] {
			events = append(events, event)
		}
	}
	return events
}

// databaseProblems returns the warnings and errors of -check that a healthy test server does not cause.
func (w *world) databaseProblems() []finding {
	return slices.DeleteFunc(w.check("outbox-relay", w.args...).Checks, func(f finding) bool {
		return f.Level == "ok" || strings.HasPrefix(f.Check, "kafka.") || f.Check == "postgresql.max_slot_wal_keep_size"
	})
}

var manualStep = regexp.MustCompile(`Stop writers|ALTER PUBLICATION \S+ [A-Z]|CREATE [A-Z]|GRANT |-snapshot\.mode`)

// requireRemedy requires that a text asks for no more than the simplest remedy.
func (w *world) requireRemedy(where, text string, want remedy) {
	w.t.Helper()
	if want != byHand && (manualStep.MatchString(text) || strings.Contains(text, " -setup") != (want == bySetup)) {
		w.t.Errorf("the remedy is %s, but %s says:\n%s", want, where, text)
	}
}

func (w *world) requireOneSetupCommand(findings []finding) {
	commands := map[string]bool{}
	for _, f := range findings {
		if command, _, found := strings.Cut(f.Repair, " -setup"); found {
			commands[command] = true
		}
	}
	if len(commands) > 1 {
		w.t.Errorf("-check prints different -setup commands: %+v", findings)
	}
}

// requireStartAsRepair requires that -check reports a slot that cannot be read, with the usual command as its repair.
func (w *world) requireStartAsRepair(findings []finding) {
	unreadable := w.holds(`SELECT EXISTS (SELECT FROM pg_replication_slots
		WHERE slot_name = '$db' AND (wal_status = 'lost' OR confirmed_flush_lsn > pg_current_wal_insert_lsn()))`)
	reported := slices.ContainsFunc(findings, func(f finding) bool {
		return f.Check == "postgresql.slot" && f.Repair == "outbox-relay -config "+configFile
	})
	if reported != unreadable {
		w.t.Errorf("the slot is unreadable: %t, but -check says: %+v", unreadable, findings)
	}
}

// followLog does what the relay's error says, and stops the relay.
func (w *world) followLog(i incident, relay *proctest.Relay) {
	line, err := relay.WaitLog(wait.Context(w.t, timeout), 0, func(line string) bool { return strings.Contains(loggedErrors(line), i.logs) })
	if err != nil {
		w.t.Fatal(err)
	}
	message := loggedErrors(line.Text)
	fmt.Fprintln(&w.printed, "the relay's advice:", message)
	if status, running := w.awaitStatus(relay, i.logs); running {
		w.requireRemedy("/status", status, i.remedy)
	}
	w.requireRemedy("the log", loggedErrors(relay.Stderr()), i.remedy)
	if strings.Count(message, " -setup") > 1 {
		w.t.Errorf("the log repeats its remedy:\n%s", message)
	}
	if i.fix != nil {
		relay.AwaitEnd(w.t, timeout)
		i.fix(w)
	}
	w.requireSameStatementsInCheck(message)
	w.runPrintedSQL(message)
	w.write("postgres")
	// A statement may leave a second fault, as an unlogged table is also unpublished.
	if strings.Contains(message, " -setup") || strings.Contains(fmt.Sprint(w.databaseProblems()), " -setup") {
		if _, code := w.setup(""); code != 0 {
			w.t.Fatalf("the advised -setup exits with %d", code)
		}
	}
	if relay.Running() {
		w.verifyDelivery()
		relay.Stop(w.t)
	}
	w.awaitIdleSlot()
}

func (w *world) requireSameStatementsInCheck(message string) {
	statements := printed.Read(w.t, message).All(printed.Statement)
	if statements == nil {
		return
	}
	report, _ := w.relayCommand("-check")
	for _, statement := range statements {
		if !strings.Contains(report, statement) {
			w.t.Errorf("-check lacks the log's statement %s:\n%s", statement, report)
		}
	}
}

// awaitStatus returns the relay's /status once it has a phrase, unless the relay exits first.
func (w *world) awaitStatus(relay *proctest.Relay, phrase string) (status string, running bool) {
	wait.Until(w.t, timeout, "the status has the problem", func(ctx context.Context) error {
		if running = relay.Running(); !running {
			return nil
		}
		addr, err := relay.WaitAddr(ctx)
		if err != nil {
			return err
		}
		_, body, err := procs.Get(ctx, addr, "/status")
		if status = string(body); err == nil && !strings.Contains(status, phrase) {
			return errors.New(status)
		}
		return err
	})
	return status, running
}

// requireOrder requires that the events of each outbox first arrived in the order in which they were written.
func (w *world) requireOrder() {
	newest := map[string]int{}
	for at, event := range w.records {
		table := w.tableOf[event]
		if event < newest[table] && !slices.Contains(w.records[:at], event) {
			w.t.Errorf("event %d arrived after event %d of its key: %v", event, newest[table], w.records)
		}
		newest[table] = max(newest[table], event)
	}
}

func (w *world) requireNoDuplicates(except []int) {
	for at, event := range w.records {
		if slices.Contains(w.records[:at], event) && !slices.Contains(except, event) {
			w.t.Errorf("event %d was sent again: %v", event, w.records)
		}
	}
}
