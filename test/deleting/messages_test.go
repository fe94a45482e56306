package deleting_test

import (
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/judge"
)

// onlyMessages adds a prefix to a file that relies on the default of table.include.list.
func (r *rig) onlyMessages() {
	r.t.Helper()
	r.MustShell(`sed -i 's/^table.include.list=.*/message.prefix.include.list=outbox/' outbox*.conf`)
}

// emit writes a logical message, and returns its id.
func (r *rig) emit() string {
	r.t.Helper()
	return deployment.Query[string](r.Deployment, `WITH logged AS (
			INSERT INTO audit.ledger VALUES (gen_random_uuid(), $1, gen_random_uuid(), '{"version": 1}') RETURNING *)
		SELECT event::text FROM logged, pg_logical_emit_message(true, 'outbox',
			jsonb_build_object('id', event, 'aggregatetype', kind, 'aggregateid', key, 'type', 'Changed', 'payload', body)::text)`, r.AggregateType("public"))
}

func (r *rig) awaitEvent(id string) {
	r.t.Helper()
	if err := r.Consumer.WaitFor(r.Context(), []judge.Committed{{ID: id}}); err != nil {
		r.t.Fatal(err)
	}
}

func TestPrefixDoesNotDropRowsOfRelayedTable(t *testing.T) {
	t.Parallel()
	config := deployment.Config{FakeKafka: true, IgnoreValues: true}
	for name, prepare := range map[string]func(*testing.T) *deployment.Deployment{
		"progress row": func(t *testing.T) *deployment.Deployment {
			d := deployment.Recommended(t, config)
			d.Exec(`COMMENT ON TABLE outbox IS NULL`)
			return d
		},
		"mark of the setup": func(t *testing.T) *deployment.Deployment {
			return deployment.Recommended(t, deployment.Config{FakeKafka: true, IgnoreValues: true, Options: []string{noRecovery}})
		},
		"all tables": func(t *testing.T) *deployment.Deployment {
			d := deployment.Recommended(t, config)
			d.Exec(`DROP PUBLICATION outbox_relay; CREATE PUBLICATION outbox_relay FOR ALL TABLES WITH (publish = 'insert')`)
			return d
		},
		"no progress table": withoutRecord,
		"publication created by the relay": func(t *testing.T) *deployment.Deployment {
			d := deployment.New(t, config).RecordSlot()
			d.Exec(`DROP PUBLICATION outbox_relay; ALTER ROLE outbox_relay SUPERUSER`)
			return d
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := &rig{Deployment: prepare(t), t: t}
			r.stream()
			r.stop()
			r.onlyMessages()
			requireInOrder(t, r.run(0, "-check"), "will stop at its next row", "-table.include.list public.outbox")

			r.stream()
			r.awaitEvent(r.emit())
			r.relay.AwaitReady(t) // as long as the table gets no rows
			r.StartWriting()
			r.relay.AwaitRed(t, deployment.Timeout, "table.include.list has no default")
			r.relay.Kill(t)
			r.Relay("-table.unnamed.handling.mode", "fail").MustEnd(t, exitConfig, "table.include.list has no default")

			r.stream("-table.include.list", "public.outbox")
			r.emit()
			r.RequireDelivered()
		})
	}
}

func TestRelayOfMessagesPassesOverOtherTables(t *testing.T) {
	t.Parallel()
	for _, mode := range []string{"pause", "auto", "fail"} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			r := &rig{Deployment: deployment.New(t, deployment.Config{FakeKafka: true, Options: []string{"table.unnamed.handling.mode=" + mode}}).RecordSlot(), t: t}
			r.onlyMessages()
			requireInOrder(t, r.run(0, "-slot.create", "-check"), "public.outbox", "its rows are not relayed")
			r.stream("-slot.create")
			r.Exec(r.InsertSQL())
			r.awaitEvent(r.emit())
			r.relay.AwaitReady(t)
			requireInOrder(t, r.relay.Stderr(), "its rows are not relayed", "ignoring a published table")
		})
	}
}

// Without a progress table, nothing shows that the default table belongs to another reader, so the operator must say so.
func TestRelayOfMessagesPassesOverDefaultTableAsAdvised(t *testing.T) {
	t.Parallel()
	r := &rig{Deployment: withoutRecord(t), t: t}
	r.onlyMessages()
	r.stream()
	r.Exec(r.InsertSQL())
	waiting := r.emit()
	r.relay.AwaitRed(t, deployment.Timeout, "set table.unnamed.handling.mode to warn")
	r.relay.Kill(t)

	r.stream("-table.unnamed.handling.mode", "warn")
	r.awaitEvent(waiting)
	r.relay.AwaitReady(t)
}

// withoutRecord is a deployment that leaves no trace of the tables that it relays.
func withoutRecord(t *testing.T) *deployment.Deployment {
	d := deployment.New(t, deployment.Config{FakeKafka: true, IgnoreValues: true, Options: []string{"progress.table=none"}})
	d.Exec(`DROP PUBLICATION outbox_relay; CREATE PUBLICATION outbox_relay FOR ALL TABLES WITH (publish = 'insert')`)
	d.CreateSlot()
	return d
}

func TestRemedyOfRelayWithoutTableIsAboutMessages(t *testing.T) {
	t.Parallel()
	r := &rig{Deployment: deployment.New(t, deployment.Config{FakeKafka: true}).RecordSlot(), t: t}
	r.Exec(unpublishSQL)
	r.onlyMessages()
	for _, fault := range []func(){func() {}, r.DropSlot, r.InvalidateSlot} { // the first is the first start
		fault()
		remedy := r.awaitRemedy()
		requireInOrder(t, remedy, "Stop the writers", "start once with", "Wait until", "Start the writers", "emit the undelivered messages again")
		requireNone(t, remedy, "outbox table", "pruner")
		r.startAsAdvised(remedy)
		r.awaitEvent(r.emit())
		r.stop()
	}
}

// While the progress table is locked, the relay cannot tell which tables it has relayed. The setup's mark still shows whose a table is.
func TestRelayOfMessagesPassesOverOtherRelaysTableDuringLock(t *testing.T) {
	t.Parallel()
	r := &rig{Deployment: deployment.Recommended(t, deployment.Config{FakeKafka: true}), t: t}
	r.Exec(`CREATE PUBLICATION messages FOR ALL TABLES WITH (publish = 'insert')`)
	r.onlyMessages()
	options := []string{"-slot.name", "messages", "-publication.name", "messages", "-table.unnamed.handling.mode", "fail"}
	r.SetUp(append(options, "-slot.create")...)
	r.stream(append(options, "-slot.create")...)
	r.stop()
	if _, err := r.Connect().Exec(r.Context(), `BEGIN; LOCK outbox_relay`); err != nil {
		t.Fatal(err)
	}
	r.stream(options...)
	r.Exec(r.InsertSQL())
	r.awaitEvent(r.emit())
}

func TestSetupForMessagesSaysThatEarlierOnesAreNotSent(t *testing.T) {
	t.Parallel()
	const note = "events written before the relay's first start are not sent"
	r := &rig{Deployment: deployment.New(t, deployment.Config{FakeKafka: true}), t: t}
	r.Exec(`DROP PUBLICATION outbox_relay; DROP TABLE outbox`)
	r.onlyMessages()
	requireInOrder(t, r.SetUp(), note)

	r.stream()
	r.awaitEvent(r.emit())
	requireNone(t, r.SetUp(), note)
}
