package beginnings_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/outbox-relay/outbox-relay/test/beginnings"
	"github.com/outbox-relay/outbox-relay/test/harness/judge"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// round runs one plan. Its methods fail the test on any error, and only the test's goroutine calls them.
type round struct {
	t        *testing.T
	plan     beginnings.Plan
	binaries binaries
	began    time.Time
	timeline []string

	database      *database
	kafka         *kafka
	application   application
	ledger        ledger
	interruptions *interruptions
	operator      operator
	programs      programs
}

func newRound(t *testing.T, plan beginnings.Plan, binaries binaries) *round {
	r := &round{t: t, plan: plan, binaries: binaries, began: time.Now()}
	r.database = startDatabase(t, plan)
	r.kafka = startKafka(t, plan)
	r.interruptions = watchDurableSteps(t, r.database)
	r.operator = newOperator(plan)
	t.Cleanup(r.close)
	return r
}

func (r *round) run() {
	for i, step := range r.plan.Steps {
		r.note("step %d: %s", i+1, step)
		r.do(step)
		r.attend()
		if step.Pace != beginnings.Hurry {
			r.settle()
		}
		if step.Pace == beginnings.Idle {
			r.allow(idleTime, func() bool { return false })
		}
	}
	r.finish()
}

func (r *round) do(step beginnings.Step) {
	switch step.Action {
	case beginnings.SetUp:
		r.setUpFirst()
	case beginnings.Check:
		r.check()
	case beginnings.CreateSlot:
		r.createSlot()
	case beginnings.StartKafka:
		r.kafka.start()
	case beginnings.CreateFirstTopic:
		r.kafka.createFirstTopic()
	case beginnings.CreateAllTopics:
		r.kafka.createAllTopics()
	case beginnings.StartRelay:
		r.addRelay()
	case beginnings.StopRelays:
		r.programs.stopped = true
		r.stopRelays()
	case beginnings.ResumeRelays:
		r.programs.stopped = false
	case beginnings.StartPruner:
		r.startPruner()
	case beginnings.PublishAllTables:
		r.database.exec(`CREATE PUBLICATION analytics FOR ALL TABLES`)
	case beginnings.Arm:
		if err := r.interruptions.add(r.t.Context(), step.Interruption); err != nil {
			r.t.Fatal(err)
		}
	case beginnings.Write:
		r.write(step.Writes)
		r.application.trickles = r.plan.Trickle
	case beginnings.Begin, beginnings.Lock:
		r.begin(step)
	case beginnings.Commit, beginnings.RollBack:
		r.endOldest(step.Action)
	case beginnings.CreateJoiningTable:
		r.createJoiningTable()
	case beginnings.PublishJoiningTable:
		r.avoidUndecodableSlot()
		r.database.publishByHand(beginnings.Joining)
	case beginnings.SetUpJoiningTable:
		r.setUpJoiningTable()
	default:
		r.t.Fatalf("unknown action %q", step.Action)
	}
}

// attend does what cannot wait for the next step.
func (r *round) attend() {
	r.interruptIfDue()
	r.supervise()
	r.trickle()
}

const (
	attendInterval = 50 * time.Millisecond

	// These times only shape a round, and no verdict depends on them.
	obstructedTime = 500 * time.Millisecond // for relays that cannot complete their start
	idleTime       = 4 * time.Second
)

// await fails the round unless a condition comes to hold.
func (r *round) await(what string, holds func() bool) {
	r.t.Helper()
	if !r.allow(*waitTimeout, holds) {
		r.t.Fatalf("waited in vain until %s", what)
	}
}

// allow attends to the deployment until a condition holds, or the time is over.
func (r *round) allow(limit time.Duration, holds func() bool) (held bool) {
	ctx, cancel := context.WithTimeout(r.t.Context(), limit)
	defer cancel()
	return wait.Poll(ctx, attendInterval, func(context.Context) error {
		if r.attend(); !holds() {
			return context.DeadlineExceeded
		}
		return nil
	}) == nil
}

// settle waits until the relays have come as far as they can. Above all, it requires that the slot comes first: the ledger
// excuses a deleted row from before the slot, so it cannot notice a slot that is late.
func (r *round) settle() {
	if !r.relaysCanWork() {
		return
	}
	if r.plan.Source != beginnings.Polling && !r.operator.joinPending {
		r.await("the relay has created its slot, for which it needs neither Kafka nor a topic", func() bool {
			slot := r.database.slot()
			return slot.complete || (slot.begun && r.application.delaysSlot())
		})
	}
	switch unobstructed := r.kafka.complete() && len(r.application.open) == 0; {
	case unobstructed && !r.operator.joinPending:
		r.await("a relay has completed its start", r.hasStarted)
	case unobstructed && r.hasStarted() && !r.plan.Join.Listed: // a published table that is not listed pauses the stream
		r.requireFlow()
	default:
		r.allow(obstructedTime, func() bool { return false })
	}
}

// requireFlow requires that a table which is not set up does not stop the others. A relay may exit at its startup instead.
func (r *round) requireFlow() {
	consumer := r.kafka.consume()
	r.commit(beginnings.First, []transaction{{key: keptKey(0)}})
	id := r.ledger.events[len(r.ledger.events)-1].id()
	r.await("an event of the first table has passed the joining table", func() bool {
		return !slices.ContainsFunc(r.programs.relays, func(p *program) bool { return !p.parked }) ||
			slices.ContainsFunc(consumer.Records(), func(record judge.Record) bool { return record.ID == id })
	})
}

func (r *round) note(format string, args ...any) {
	r.timeline = append(r.timeline, time.Now().UTC().Format("15:04:05.000 ")+fmt.Sprintf(format, args...))
}

// close ends the programs. For a failed round, it logs all that is needed to understand and repeat it.
func (r *round) close() {
	r.interruptions.close()
	r.application.close()
	r.closePrograms()
	if !r.t.Failed() && !*showLogs {
		return
	}
	r.t.Logf("repeat with:\n%s", repeatCommand(r.plan.Seed, r.database.server.Major()))
	r.t.Logf("plan of %s", r.plan)
	r.t.Logf("timeline:\n%s", strings.Join(r.timeline, "\n"))
	for _, program := range r.programs.all {
		r.t.Logf("output of %s:\n%s", program, program.Tail(60))
	}
}
