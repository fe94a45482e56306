package beginnings_test

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"

	"github.com/outbox-relay/outbox-relay/test/beginnings"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// The exit codes that a round expects.
const (
	exitSuccess       = 0
	exitTransient     = 1
	exitConfiguration = 2
	exitOperator      = 3
)

// role is what a process is started for.
type role string

const (
	relayRole   role = "relay"
	commandRole role = "command"
	prunerRole  role = "pruner"
)

// programs is the supervisor's state.
type programs struct {
	all     []*program
	relays  []*program // the current process of each relay; nil if it needs a new one
	pruner  *program
	stopped bool // the operator has stopped the relays
}

// program is one process.
type program struct {
	*procs.Proc
	role    role
	number  int
	choice  choice // in its options
	args    []string
	linesIn int // how many lines of its log the operator has read

	signaled  bool // by the round
	premature bool // it has run while a table was not set up
	parked    bool // it has exited for that reason, and the supervisor waits for the setup
	withheld  bool // it has held back the events of the joining table
	started   bool // it has begun to deliver in its configured mode
}

func (p *program) String() string {
	return strings.TrimSpace(fmt.Sprintf("%s %d %s", p.role, p.number, strings.Join(p.args, " ")))
}

// launch starts a program with the operator's current options.
func (r *round) launch(role role, args ...string) *program {
	path, options := r.binaries.relay, r.relayOptions()
	if role == prunerRole {
		path, options = r.binaries.pruner, r.prunerOptions()
	} else {
		args = slices.Concat(r.operator.choice.flags(), args)
	}
	proc, err := procs.Start(procs.Config{
		Path: path,
		Args: slices.Concat(options, args),
		Env:  []string{"PGHOST=127.0.0.1", fmt.Sprint("PGPORT=", r.database.server.Port())},
	})
	if err != nil {
		r.t.Fatal(err)
	}
	p := &program{Proc: proc, role: role, number: len(r.programs.all) + 1, choice: r.operator.choice, args: args, premature: !r.isSetUp()}
	r.programs.all = append(r.programs.all, p)
	r.note("started %s", p)
	return p
}

// relayOptions are those that the operator's answers do not change.
func (r *round) relayOptions() []string {
	options := []string{
		"-database.url=" + r.database.url("outbox_relay"),
		"-bootstrap.servers=" + r.kafka.bootstrap,
		"-table.include.list=" + r.includeList(),
		"-web.listen-address=127.0.0.1:0",
		"-lease.duration=3s",
		"-shutdown.timeout=1s",
		"-poll.interval.ms=100",
		"-retry.backoff.max.ms=300",
	}
	switch {
	case r.plan.Source == beginnings.Polling:
		options = append(options, "-mode=polling")
	case r.plan.Source == beginnings.Recovering && r.plan.Layout != beginnings.Created:
		options = append(options, "-slot.recover")
	case r.plan.Source == beginnings.Streaming && r.plan.Layout != beginnings.Plain:
		options = append(options, "-slot.recover=false")
	}
	if r.plan.Layout != beginnings.Created || r.plan.Join != nil {
		options = append(options, "-snapshot.order.by=id") // the manual requires an order for rows without a position
	}
	if r.plan.ExactlyOnce {
		options = append(options, "-transactional.id=outbox")
	}
	if r.plan.Topics == beginnings.ByRelay {
		options = append(options, "-topic.creation.enable", fmt.Sprint("-topic.creation.default.partitions=", partitions))
	}
	return options
}

func (r *round) prunerOptions() []string {
	return []string{
		"-database.url=" + r.database.url("outbox_relay"),
		"-table.include.list=" + r.includeList(),
		"-web.listen-address=127.0.0.1:0",
		"-retention=0s",
		"-interval=1s",
		"-confirm.timeout=2s",
	}
}

func (r *round) includeList() string {
	list := outboxes(r.plan.Tables())
	switch join := r.plan.Join; {
	case join == nil:
	case !join.Listed:
		list += `,ten[a-z]+\.outbox`
	case r.operator.listsJoiningTable:
		list += "," + outbox(beginnings.Joining)
	}
	return list
}

func (r *round) addRelay() { r.programs.relays = append(r.programs.relays, nil) }

func (r *round) startPruner() {
	r.programs.pruner = r.launch(prunerRole)
	r.programs.pruner.premature = !r.prunerCanWork()
}

// signal signals the running processes of some roles.
func (r *round) signal(signal syscall.Signal, roles ...role) {
	for _, p := range r.programs.all {
		if !slices.Contains(roles, p.role) || !p.Running() || (p.signaled && signal == syscall.SIGTERM) {
			continue
		}
		p.signaled = true
		if err := p.Signal(signal); err != nil && !errors.Is(err, os.ErrProcessDone) {
			r.t.Fatal(err)
		}
	}
}

// stopRelays shuts all relays down. The supervisor starts them again, unless the operator has stopped it.
func (r *round) stopRelays() {
	stopped := r.programs.stopped
	r.programs.stopped = true
	r.signal(syscall.SIGTERM, relayRole)
	r.await("the relays have shut down", func() bool {
		return !slices.ContainsFunc(r.programs.relays, func(p *program) bool { return p != nil && !p.parked })
	})
	r.programs.stopped = stopped
}

// supervise reads the relays' logs, and restarts those that have exited.
func (r *round) supervise() {
	for i, p := range r.programs.relays {
		if p != nil && r.superviseRelay(p) {
			continue
		}
		r.programs.relays[i] = nil
		if !r.programs.stopped {
			r.programs.relays[i] = r.launch(relayRole)
		}
	}
	r.noteSkippedTables()
	r.supervisePruner()
}

// supervisePruner restarts a pruner that has exited because it was started before the slot or a table's setup.
func (r *round) supervisePruner() {
	switch p := r.programs.pruner; {
	case p == nil:
	case p.Running():
		p.premature = p.premature || !r.isSetUp()
	case !p.premature:
		r.t.Fatalf("%s has exited with code %d: %s", p, r.exitCode(p), lastError(p))
	case r.prunerCanWork():
		r.startPruner()
	}
}

func (r *round) prunerCanWork() bool {
	return r.isSetUp() && (r.plan.Source == beginnings.Polling || r.hasStarted())
}

// superviseRelay reports whether the process keeps its place.
func (r *round) superviseRelay(p *program) (stays bool) {
	if p.parked {
		return !r.isSetUp() && p.choice == r.operator.choice
	}
	p.premature = p.premature || !r.isSetUp()
	if p.Running() {
		r.readLog(p)
		return true
	}
	code := r.exitCode(p)
	r.readLog(p)
	if p.withheld {
		r.ledger.noteWithheld()
	}
	message := lastError(p)
	switch {
	case code == exitOperator:
	case p.signaled:
		return false
	case code == exitSuccess && p.choice.mode == beginnings.InitialOnly:
		r.operator.snapshotIsComplete(p)
		return false
	case code == exitConfiguration && asksAboutRows(message) && r.answer(p, message):
		return false
	case code == exitConfiguration && strings.Contains(message, "was not finished"):
		r.repeatSnapshot(p, message)
		return false
	case code == exitConfiguration && p.premature:
		p.parked = true
		return true
	}
	r.t.Fatalf("%s has exited with code %d: %s", p, code, message)
	return false
}

// exitCode is for a process that has ended.
func (r *round) exitCode(p *program) int {
	code, err := p.Wait(wait.Context(r.t, *waitTimeout))
	if err != nil {
		r.t.Fatal(err)
	}
	r.note("%s has exited with code %d", p, code)
	return code
}

func lastError(p *program) string {
	for _, line := range slices.Backward(strings.Split(p.Stderr(), "\n")) {
		if message, found := procs.LineField(line, "error"); found {
			return message
		}
	}
	return p.Tail(20)
}

// withheldMessage is how a running relay asks about a table that has joined it.
const withheldMessage = "the events of a table wait for a choice about its existing rows"

// withholdsWithoutAsking reports whether a log line shows that the joining table's events wait, or have waited, for its snapshot or writers.
func withholdsWithoutAsking(line string) bool {
	problem, _ := procs.LineField(line, "error")
	return strings.HasPrefix(problem, "the snapshot of a new outbox table is postponed") || problem == "the rows of a new outbox table can now be sent"
}

// retriesQuestion reports whether a log line is how a former standby asks. It retries where another relay would exit.
func retriesQuestion(line string) bool {
	_, retries := procs.LineField(line, "backoff")
	problem, _ := procs.LineField(line, "error")
	return retries && asksAboutRows(problem)
}

// readLog takes note of a relay's new log lines.
func (r *round) readLog(p *program) {
	if p.Mark() == p.linesIn {
		return
	}
	lines := slices.Collect(strings.Lines(p.Stderr()))
	for _, line := range lines[p.linesIn:] {
		message, _ := procs.LineField(line, "message")
		_, hasLSN := procs.LineField(line, "confirmed_lsn")
		switch {
		case message == "snapshot begins":
			table, _ := procs.LineField(line, "table")
			r.ledger.noteSnapshot(table)
		case message == withheldMessage:
			p.withheld = true
			if question, _ := procs.LineField(line, "error"); !p.signaled {
				r.answerRunningRelay(p, question)
			}
		case withholdsWithoutAsking(line):
			p.withheld = true
		case retriesQuestion(line):
			if question, _ := procs.LineField(line, "error"); !p.signaled {
				r.answerRunningRelay(p, question)
			}
		case message == "streaming" && (hasLSN || r.plan.Source == beginnings.Polling):
			p.started = true
			if r.plan.Source == beginnings.Recovering {
				r.ledger.noteFirstStream()
			}
			r.operator.relayHasStarted(p)
		}
	}
	p.linesIn = len(lines)
}

// relaysCanWork reports whether a relay is meant to run, and the setup has prepared the database for it.
func (r *round) relaysCanWork() bool {
	return len(r.programs.relays) > 0 && !r.programs.stopped && len(r.operator.setUp) > 0
}

func (r *round) hasStarted() bool {
	return slices.ContainsFunc(r.programs.relays, func(p *program) bool {
		return p != nil && p.started && !p.signaled && p.Running() && p.choice.mode != beginnings.InitialOnly
	})
}

func (r *round) closePrograms() {
	for _, p := range r.programs.all {
		if err := p.Close(); err != nil {
			r.t.Error(err)
		}
	}
}
