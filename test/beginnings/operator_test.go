package beginnings_test

import (
	"regexp"
	"slices"
	"strings"
	"syscall"

	"github.com/outbox-relay/outbox-relay/test/beginnings"
	"github.com/outbox-relay/outbox-relay/test/harness/printed"
)

// operator is what the person who deploys the relay has done so far.
type operator struct {
	choice    choice
	questions int  // that the operator has answered
	finished  bool // the beginning is over, so no program may ask

	setUp             []beginnings.Table
	joinPending       bool // the joining table exists, and is not set up
	listsJoiningTable bool
}

// choice is the part of the options that concerns existing rows.
type choice struct {
	mode beginnings.SnapshotMode
	more string // further flags that the advice has named
	once bool   // the advice is to use it for one start
}

func (c choice) flags() []string {
	flags := strings.Fields(c.more)
	if c.mode != beginnings.Unset {
		flags = append(flags, "-snapshot.mode="+string(c.mode))
	}
	return flags
}

func newOperator(plan beginnings.Plan) operator { return operator{choice: choice{mode: plan.Snapshot}} }

// relayHasStarted removes the options that were meant for one start.
func (o *operator) relayHasStarted(p *program) {
	if p.choice == o.choice && o.choice.once {
		o.choice = choice{}
	}
}

// snapshotIsComplete removes initial_only, so that the relays go on to deliver new events.
func (o *operator) snapshotIsComplete(p *program) {
	if p.choice == o.choice {
		o.choice = choice{}
	}
}

func (o *operator) withdrawAnswers() { o.choice, o.finished = choice{}, true }

// noteSkippedTables tells the ledger about the tables that exist while a program may act on no_data.
func (r *round) noteSkippedTables() {
	if slices.ContainsFunc(r.programs.all, func(p *program) bool {
		return p.role != prunerRole && p.choice.mode == beginnings.NoData && p.Running()
	}) ||
		r.operator.choice.mode == beginnings.NoData {
		for _, table := range r.database.tables {
			r.ledger.skip(table)
		}
	}
}

var (
	sendingMode  = regexp.MustCompile(`snapshot\.mode[= ](initial|always)\b`)
	skippingMode = regexp.MustCompile(`snapshot\.mode[= ](no_data)\b`)
)

func asksAboutRows(message string) bool {
	return sendingMode.MatchString(message) && skippingMode.MatchString(message)
}

// answer follows a program's advice about existing rows. It reports whether the options are now other than the program's.
func (r *round) answer(p *program, question string) (changed bool) {
	r.note("%s asks: %s", p, question)
	o := &r.operator
	switch {
	case o.finished:
		r.t.Fatalf("%s asks about existing rows after a relay has delivered: %s", p, question)
	case len(r.ledger.events) == 0:
		r.t.Fatalf("%s asks about existing rows, but no outbox has ever had one: %s", p, question)
	case !p.premature && !r.ledger.needsChoice(): // before the setup, it may lack the privileges to find that out
		r.t.Fatalf("%s asks about existing rows, but the slot or polling delivers them all: %s", p, question)
	case p.choice != o.choice: // an earlier question has been answered since its start
		return true
	}
	pattern := sendingMode
	if r.plan.Answer == beginnings.Skip {
		pattern = skippingMode
	}
	o.choice = r.readChoice(question, pattern)
	o.questions++
	r.noteSkippedTables()
	return p.choice != o.choice
}

// answerRunningRelay restarts the relays with the answer. If the advice is to run -setup first, the plan's step does that.
func (r *round) answerRunningRelay(p *program, question string) {
	beforeChoice, _, _ := strings.Cut(question, "snapshot.mode")
	switch {
	case !skippingMode.MatchString(question):
		r.t.Fatalf("%s withholds events without naming the choice: %s", p, question)
	case p.premature && r.plan.Answer == beginnings.Send && strings.Contains(beforeChoice, "-setup"):
		r.note("%s advises -setup: %s", p, question)
	case r.answer(p, question):
		r.signal(syscall.SIGTERM, relayRole)
	case !p.premature:
		r.t.Fatalf("%s asks a question that its options answer: %s", p, question)
	}
}

// repeatSnapshot follows the advice of a relay that has found another one's unfinished snapshot.
func (r *round) repeatSnapshot(p *program, message string) {
	if !sendingMode.MatchString(message) {
		r.t.Fatalf("%s has exited: %s", p, message)
	}
	if p.choice == r.operator.choice {
		r.operator.choice = r.readChoice(message, sendingMode)
	}
}

// readChoice finds a snapshot mode in some advice, which either prints the flags for one start, or names a setting in its prose.
func (r *round) readChoice(question string, pattern *regexp.Regexp) choice {
	message := printed.Read(r.t, question)
	for _, step := range slices.Concat(message.Steps, message.Alternatives) {
		for _, flags := range step.All(printed.StartOptions) {
			if match := pattern.FindStringSubmatch(flags); match != nil {
				return choice{mode: beginnings.SnapshotMode(match[1]), more: strings.Replace(flags, "-"+match[0], "", 1), once: true}
			}
		}
	}
	match := pattern.FindStringSubmatch(question)
	if match == nil {
		r.t.Fatalf("the advice does not match %s: %s", pattern, question)
	}
	mode := beginnings.SnapshotMode(match[1])
	return choice{mode: mode, once: mode == beginnings.Always}
}
