package deleting_test

import (
	"strings"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/printed"
)

// operator resolves an incident from its message alone. The application writes an event after every step, unless a step has
// stopped it, and writes again only the events from before the message. So a missing or misplaced precaution loses an event.
type operator struct {
	*rig
	earlier []string // the ids of the events from before the message
	stopped bool     // the writers that delete their rows
	options []string // that the steps have added
}

// commit runs an INSERT as the rig's kind of writer does.
func (r *rig) commit(insert string) {
	r.t.Helper()
	if r.deletes {
		insert += `; DELETE FROM outbox WHERE xmin = pg_current_xact_id()::xid`
	}
	r.Exec(insert)
}

func (r *rig) writeEvent() { r.commit(r.InsertSQL()) }

// resolve follows steps, and requires that every event arrives.
func (r *rig) resolve(steps []printed.Step) {
	r.t.Helper()
	o := &operator{rig: r, earlier: deployment.Query[[]string](r.Deployment, `SELECT array_agg(event::text) FROM audit.ledger`)}
	for _, step := range steps {
		o.follow(step)
		if !o.stopped || !o.deletes {
			o.writeEvent()
		}
	}
	if o.stopped {
		r.t.Error("no step starts the writers again")
	}
	r.RequireArrived()
}

func (o *operator) follow(step printed.Step) {
	o.t.Helper()
	o.t.Logf("step %d: %s", step.Number, step.Text)
	if len(step.Commands) == 0 {
		for sentence := range strings.SplitSeq(step.Text, ". ") {
			o.obey(sentence)
		}
		return
	}
	switch kind := step.Commands[0].Kind; {
	case len(step.All(kind)) != len(step.Commands):
		o.t.Fatalf("the step mixes kinds of commands: %+v", step)
	case kind == printed.Statement:
		o.Exec(strings.Join(step.All(kind), "\n"))
	case kind == printed.StartOptions:
		o.options = printed.Words(o.t, step.All(kind)...)
		o.start()
	case kind == printed.AuditOptions:
		if strings.Contains(step.Text, "has caught up") {
			o.catchUp()
		}
		o.audit(printed.Words(o.t, step.All(kind)...))
	default:
		o.t.Fatalf("the operator cannot execute %+v", step)
	}
}

// obey carries out a sentence, and fails at one that it does not know.
func (o *operator) obey(sentence string) {
	o.t.Helper()
	has := func(phrase string) bool { return strings.Contains(sentence, phrase) }
	switch {
	case has("Stop writers that delete their rows"):
		o.stopped = true
	case has("Start the writers once the relay is ready"):
		o.relay.AwaitReady(o.t)
		o.stopped = false
	case has("Start the writers"):
		o.stopped = false
	case has("Stop all relays"):
		o.stopIfRunning()
	case has(`Start the relay, and wait until it logs "mode changed"`):
		o.start()
		o.relay.Await(o.t, 0, "mode changed")
	case has(`Wait until the relay logs "mode changed"`):
		o.Await(`SELECT mode = 'replication' FROM outbox_relay`)
	case has("If it exits because the publication is still missing"):
		if deployment.Query[bool](o.Deployment, `SELECT NOT EXISTS (SELECT FROM pg_publication)`) {
			o.relay.MustEnd(o.t, exitConfig)
			o.Exec(printed.SQL(o.t, o.relay.LastError(o.t)))
			o.start()
		}
	case has("If it exits instead"):
		o.relay.AwaitReady(o.t)
	case has("Start the relay"):
		o.start()
	case has(`logs "streaming" with a confirmed_lsn`):
		o.relay.AwaitSlot(o.t)
	case has("Let the relay catch up"):
		o.catchUp()
	case has("write again the undelivered events whose rows were deleted"):
		o.commit(`INSERT INTO outbox (id, aggregatetype, aggregateid, type, payload) SELECT event, kind, key, 'Changed', body FROM audit.ledger
			WHERE event = ANY ('{` + strings.Join(o.earlier, ",") + `}') AND event NOT IN (SELECT id FROM outbox)`)
	case has("Remove the added option"):
		o.restartWith()
	case has("Keep -slot.recover=false"):
		o.restartWith("-slot.recover=false")
	case has("the pruner"), has("Publish any outbox table that the publication lacks"): // these incidents have neither
	default:
		o.t.Fatalf("the operator does not understand %q", sentence)
	}
}

func (o *operator) start() {
	if !o.relay.Running() {
		o.relay = o.Relay(o.options...).Listening(o.t)
	}
}

func (o *operator) stopIfRunning() {
	if o.relay.Running() {
		o.relay.Stop(o.t)
	}
	o.Await(`SELECT NOT EXISTS (SELECT FROM pg_replication_slots WHERE active)`)
}

func (o *operator) restartWith(options ...string) {
	o.stopIfRunning()
	o.options = options
	o.stream(options...)
}

func (r *rig) catchUp() {
	r.t.Helper()
	deployment.DB(r.Server).AwaitConfirmed(r.t, "outbox_relay", r.relay.Done())
}

func (o *operator) audit(options []string) {
	o.t.Helper()
	if !deployment.Query[bool](o.Deployment, `SELECT EXISTS (SELECT FROM outbox)`) {
		return
	}
	audit := o.Relay(append(options, o.options...)...)
	if audit.AwaitEnd(o.t, deployment.Timeout) != 0 {
		o.MustShell(printed.Commands(o.t, audit.Stdout()+audit.Stderr(), printed.Shell) + " -resend.confirm")
	}
}
