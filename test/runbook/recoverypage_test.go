package runbook_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/judge"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

const (
	keepingRows      = "Starting to keep the rows"
	tableForMessages = "Adding a table beside messages"
	futureEvents     = "Giving up the missing events"
)

// The outbox is that of a migrated connector, without a position column.
func testStartKeepingRows(t *testing.T, s *section) {
	config := deletingConfig(t)
	config.Table, config.FakeKafka = timedTable, true
	o := newWriterOperator(t, config)
	o.pending = s.blocks

	o.KeepRows()
	o.visit(draining)
	o.next()
	o.relay.Stop(t)
	o.next()
	o.Await(`SELECT NOT fresh FROM outbox_relay WHERE name = 'outbox_relay'`)
	o.requireOutput("delivery survives a failover")

	o.Outage(o.DropSlot)
	o.relay.Await(t, 0, "slot recovery complete")
	o.RequireDelivered()
}

// The application writes an event between all steps, and each must arrive in the format of the messages.
func testFromMessagesToRows(t *testing.T, s *section) {
	const (
		payload = `{"version":1}`
		logged  = `SET ROLE app; WITH logged AS (
			INSERT INTO audit.ledger VALUES (gen_random_uuid(), '%s', gen_random_uuid(), '` + payload + `') RETURNING *) %s FROM logged`
		message = `SELECT pg_logical_emit_message(true, 'outbox',
			jsonb_build_object('id', event, 'aggregatetype', kind, 'aggregateid', key, 'type', 'Changed', 'payload', body)::text)`
		row = `INSERT INTO outbox (id, aggregatetype, aggregateid, type, payload) SELECT event, kind, key, 'Changed', body`
	)
	options := append(deletingConfig(t).Options,
		"message.prefix.include.list=outbox", "value.converter=json", "value.converter.schemas.enable=false", "expand.json.failure=embed")
	o := &operator{Deployment: deployment.New(t, deployment.Config{FakeKafka: true, Options: options}), t: t, pending: s.blocks}
	o.Exec(`DROP PUBLICATION outbox_relay; DROP TABLE outbox;
		CREATE ROLE app; GRANT USAGE ON SCHEMA audit TO app; GRANT ALL ON audit.ledger TO app`)
	o.MustShell(`sed -i '/^table.include.list=/d' outbox-relay.conf; ln -s outbox-relay.conf ` + sharedConfig)
	o.SetUp()
	o.relay = o.Relay().Streaming(t)
	write := func(event string) { o.Exec(fmt.Sprintf(logged, o.AggregateType("public"), event) + "; RESET ROLE") }
	setUpAndRestart := func(event string) {
		write(event)
		o.next()
		write(event)
		o.relay.Stop(t)
		write(event)
		o.next()
	}

	o.set("APP_ROLE", "app")
	setUpAndRestart(message)
	o.follow(keepingRows)
	write(row)
	write(message)
	o.visit(draining)
	setUpAndRestart(row)
	write(row)
	o.Await(`SELECT NOT fresh FROM outbox_relay WHERE name = 'outbox_relay'`)
	o.requireOutput("delivery survives a failover")

	o.AwaitDelivery()
	if _, ids := o.Consumer.Count(); ids != 9 {
		t.Errorf("%d events have arrived, want 9", ids)
	}
	for _, record := range o.Consumer.Records() {
		if record.Hash != judge.Hash([]byte(payload)) {
			t.Errorf("the value of event %s is not %s", record.ID, payload)
		}
	}
}

// A migrated connector has snapshot.mode=initial, which would resend the table for a new slot.
func testOnlyFutureEvents(t *testing.T, s *section) {
	o := newManualOperator(t, s, deployment.Config{FakeKafka: true, Options: []string{"snapshot.mode=initial"}})
	o.Exec(`GRANT SELECT ON outbox TO outbox_relay`)
	o.StopWriting()
	o.AwaitDelivery()
	o.relay.Stop(t)
	o.DropSlot()
	o.next()
	o.StartWriting()
	o.must(o.Judge().ExactlyOnce())
}

// Slot names span the server, so the commands may be pasted for a database whose relay has another slot.
func TestDrainIgnoresTheSlotOfAnotherDatabase(t *testing.T) {
	t.Parallel()
	o := newWriterOperator(t, deployment.Config{FakeKafka: true})
	o.StopWriting()
	other := pgtest.CreateDB(t, o.Server)
	drain := findSection(t, draining).blocks[0].text
	readLSN, loop, _ := strings.Cut(drain, "\n")

	// The first loop shows that the slot has passed the position. The second one must wait nevertheless.
	const waiting = 42
	script := strings.Join([]string{readLSN, loop, "ADMIN_URL='" + other.DSN + "'", "sleep() { exit 42; }", loop}, "\n")
	if output, code := o.Shell(script); code != waiting {
		t.Errorf("exit code %d in another database:\n%s", code, output)
	}
}
