package runbook_test

import (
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

// The application writes an event between all steps, and each must arrive in order, and in the format of the messages.
func testFromMessagesToRows(t *testing.T, s *section) {
	const message, row = deployment.AsMessage, deployment.AsRow
	config := deployment.Config{FakeKafka: true, Options: deletingConfig(t).Options}
	o := &operator{Deployment: deployment.ForMessages(t, config), t: t, pending: s.blocks}
	o.Exec(`CREATE ROLE app; GRANT USAGE ON SCHEMA audit TO app; GRANT ALL ON audit.ledger TO app`)
	o.MustShell(`ln -s outbox-relay.conf ` + sharedConfig)
	o.SetUp()
	o.relay = o.Relay().Streaming(t)
	write := func(event deployment.EventForm) { o.Exec("SET ROLE app; " + o.NextEventSQL(event) + "; RESET ROLE") }
	setUpAndRestart := func(event deployment.EventForm) {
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
	committed := o.Committed()
	if len(committed) != 9 {
		t.Errorf("%d events were committed, want 9", len(committed))
	}
	o.must(judge.Judge(committed, o.Consumer.Records()).AtLeastOnce())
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
