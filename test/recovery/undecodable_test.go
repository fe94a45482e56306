package recovery_test

import (
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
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

func TestSlotThatOverlooksTableIsRecovered(t *testing.T) {
	onBothVersions(t, func(t *testing.T, server pgserver.Config) {
		t.Helper()
		r := start(t, deployment.Config{Server: server, FakeKafka: true})
		r.overlookTableWhileSlotIsCreated(r.DropSlot)

		r.AwaitWrites()
		r.awaitCheckpoint()
		r.relay.AwaitReady(t)
		r.RequireDelivered()
		r.requireNewestLast()
	})
}
