package recovery_test

import (
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/printed"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
)

// overlookTableWhileSlotIsCreated provokes a defect of PostgreSQL. A slot's creation waits twice for open transactions, and
// overlooks a table that is created during the first wait. It then cannot decode what is written to it during the second.
func (r *rig) overlookTableWhileSlotIsCreated(create func()) {
	r.t.Helper()
	begin := func(sql string) *pgx.Conn {
		conn := r.Connect()
		_, err := conn.Exec(r.Context(), `BEGIN; `+sql)
		r.must(err)
		return conn
	}
	commitOnceAwaited := func(conn *pgx.Conn, meanwhile func()) {
		r.Await(`SELECT EXISTS (SELECT FROM pg_stat_activity WHERE $1::int = ANY (pg_blocking_pids(pid)))`, conn.PgConn().PID())
		meanwhile()
		_, err := conn.Exec(r.Context(), `COMMIT`)
		r.must(err)
	}
	var second, writer *pgx.Conn
	first := begin(`SELECT pg_current_xact_id()`)
	create()
	commitOnceAwaited(first, func() {
		second = begin(`SELECT pg_current_xact_id()`)
		r.Exec(`CREATE TABLE overlooked (n int)`)
	})
	commitOnceAwaited(second, func() { writer = begin(`INSERT INTO overlooked VALUES (1)`) })
	r.Await(`SELECT EXISTS (SELECT FROM pg_replication_slots WHERE confirmed_flush_lsn IS NOT NULL)`)
	_, err := writer.Exec(r.Context(), `COMMIT`)
	r.must(err)
}

// stopAtUndecodableSlot requires the relay to stay at the place that PostgreSQL cannot decode, because the slot may have the only copy of
// a later event. It then stops the relay, and returns the text of its error.
func (r *rig) stopAtUndecodableSlot() (advice string) {
	r.t.Helper()
	failure := r.awaitLog(0, "could not map file")
	behind := deployment.Query[string](r.Deployment, `SELECT pg_current_wal_lsn()::text`)
	r.AwaitWrites()
	r.awaitLog(r.relay.Mark(), `"message":"streaming"`) // the next attempt
	r.stopRelay()
	if !deployment.Query[bool](r.Deployment, `SELECT confirmed_flush_lsn < $1::text::pg_lsn FROM pg_replication_slots`, behind) {
		r.t.Fatal("the slot was moved past the error")
	}
	advice, _ = procs.LineField(failure.Text, "error")
	return advice
}

// runStatementsIn executes the statements that an error message advises.
func (r *rig) runStatementsIn(advice string, server pgserver.Config) {
	r.t.Helper()
	want := "pg_drop_replication_slot"
	if server.Major == oldestMajor { // only this version announces a transaction before it has decoded one of its events
		want = "pg_replication_slot_advance"
	}
	if !strings.Contains(advice, want) {
		r.t.Fatalf("the error does not advise %s: %s", want, advice)
	}
	r.Exec(printed.SQL(r.t, advice))
}

func TestAdviceForSlotThatOverlooksTableWithRecovery(t *testing.T) {
	onBothVersions(t, func(t *testing.T, server pgserver.Config) {
		t.Helper()
		r := start(t, deployment.Config{Server: server, FakeKafka: true})
		r.overlookTableWhileSlotIsCreated(r.DropSlot)

		r.runStatementsIn(r.stopAtUndecodableSlot(), server)
		r.restart()
		r.AwaitWrites()
		r.awaitCheckpoint()
		r.relay.AwaitReady(t)
		r.RequireDelivered()
		r.requireNewestLast()
	})
}

func TestAdviceForSlotThatOverlooksTableWithoutRecovery(t *testing.T) {
	onBothVersions(t, func(t *testing.T, server pgserver.Config) {
		t.Helper()
		r := setUp(t, deployment.Config{Server: server, FakeKafka: true, Options: []string{"slot.recover=false"}})
		// Without a mode, the relay would first ask about the rows, because it cannot search this slot for them.
		r.overlookTableWhileSlotIsCreated(func() { r.relay = r.Relay("-slot.create", "-snapshot.mode=no_data") })
		r.StartWriting()

		advice := r.stopAtUndecodableSlot()
		r.runStatementsIn(advice, server)
		r.relay = r.Relay(printed.Words(t, printed.Read(t, advice).All(printed.StartOptions)...)...).Listening(t)
		r.relay.AwaitReady(t)
		r.requireComplete()
	})
}

// PostgreSQL cannot decode a change that was written without the publication, but it can decode the events before it.
func TestRecoveryKeepsEventsBeforeAnUndecodableChange(t *testing.T) {
	t.Parallel()
	for message, test := range map[string]struct{ remove, tables string }{
		"1 unsent events of a dropped table":      {remove: `DROP SCHEMA billing CASCADE`, tables: "outbox"},
		"1 unsent events whose rows were deleted": {remove: `DELETE FROM billing.outbox WHERE position = 2`, tables: "outbox, billing.outbox"},
	} {
		t.Run(message, func(t *testing.T) {
			t.Parallel()
			r := stopAtCheckpoint(t, deployment.Config{FakeKafka: true, Schemas: []string{"public", "billing"}})
			r.Exec(r.insertBillingSQL())
			r.relay = r.Relay().Streaming(t)
			r.Await(`SELECT bool_and(done > 0) FROM outbox_relay`)
			r.stopRelay()
			r.Exec(r.insertBillingSQL())
			r.Exec(dropPublicationSQL + "; " + test.remove)
			r.writeRow("undecodable", 1)
			r.Exec(`CREATE PUBLICATION outbox_relay FOR TABLE ` + test.tables + ` WITH (publish = 'insert')`)
			r.requireStopBeforeRecovery(message)

			// The first procedure sends the slot's events up to that change, and the second one replaces the slot.
			r.Exec(printed.SQL(t, r.relay.LastError(t)))
			options := r.printedOptionsOfExit()
			r.relay = r.Relay(options...)
			r.relay.MustEnd(t, exitOperator, "the slot cannot decode them")
			r.Exec(printed.SQL(t, r.relay.LastError(t)))
			r.relay = r.Relay(append(options, r.printedOptionsOfExit()...)...).Streaming(t)
			r.requireNewestLast()
		})
	}
}
