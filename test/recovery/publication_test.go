package recovery_test

import (
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
)

const (
	dropPublicationSQL   = `DROP PUBLICATION outbox_relay`
	createPublicationSQL = `CREATE PUBLICATION outbox_relay FOR TABLE outbox WITH (publish = 'insert')`
)

// A slot can never decode the rows that were written while its publication did not exist.
// PostgreSQL reports that with an error before version 18, and with a warning since.
func TestPublicationDroppedAndRecreated(t *testing.T) {
	onBothVersions(t, func(t *testing.T, server pgserver.Config) {
		r := setUp(t, deployment.Config{Server: server, FakeKafka: true})
		r.beginWithPruner()
		r.survive("rows_not_streamed", func() {
			r.Exec(dropPublicationSQL)
			r.AwaitWrites()
			r.AwaitDelivery() // by polling
			r.Exec(createPublicationSQL)
		})

		r.stopRelay()
		r.Exec(dropPublicationSQL)
		r.AwaitWrites()
		r.Exec(createPublicationSQL)
		recreated := deployment.Query[string](r.Deployment, `SELECT pg_current_wal_lsn()::text`)
		r.restart()
		r.Await(`SELECT EXISTS (SELECT FROM pg_replication_slots WHERE confirmed_flush_lsn > $1::text::pg_lsn)`, recreated)
		r.AwaitWrites()
		r.awaitCheckpoint()
		r.relay.AwaitReady(t)
		r.RequireDelivered()
		r.requireNewestLast()
	})
}

// The server ends the stream, and frees the slot, before the relay has acquired its progress row.
func TestUndecodableSlotStopsRelayWithoutPositionColumn(t *testing.T) {
	t.Parallel()
	r := &rig{Deployment: deployment.New(t, deployment.Config{Server: pgserver.Config{Major: oldestMajor}, FakeKafka: true}), t: t}
	r.runSetup()
	r.relay = r.Relay("-slot.create").Streaming(t)
	r.stopRelay()
	r.Exec(r.InsertSQL())
	earlier := r.Committed()
	r.Exec(dropPublicationSQL)
	r.Exec(r.InsertSQL())
	r.Exec(createPublicationSQL)
	r.Relay().MustEnd(t, exitOperator, "rows were written while the publication did not exist")
	r.must(r.Consumer.WaitFor(r.Context(), earlier))
}
