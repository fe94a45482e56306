package recovery_test

import (
	"context"
	"strings"
	"testing"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

const (
	dropPublicationSQL   = `DROP PUBLICATION outbox_relay`
	createPublicationSQL = `CREATE PUBLICATION outbox_relay FOR TABLE outbox WITH (publish = 'insert')`

	droppedPublicationAdvice = "no longer exists. Until that is repaired, each new event is lost if its writer deletes the row; " +
		"apply a migration from -print-ddl=migration, or run outbox-relay with the same options and -setup"
)

// A slot can never decode the rows that were written while its publication did not exist.
// PostgreSQL reports that with an error before version 18, and with a warning since.
func TestPublicationDroppedAndRecreated(t *testing.T) {
	onBothVersions(t, func(t *testing.T, server pgserver.Config) {
		r := setUp(t, deployment.Config{Server: server, FakeKafka: true})
		r.Exec(`ALTER ROLE outbox_relay SUPERUSER`) // it could create the publication, but must leave that to the migration
		r.beginWithPruner()
		r.survive("rows_not_streamed", func() {
			r.Exec(dropPublicationSQL)
			r.AwaitWrites()
			r.AwaitDelivery() // by polling
			r.awaitLog(0, droppedPublicationAdvice)
			r.Exec(createPublicationSQL)
		})

		r.stopRelay()
		r.Exec(dropPublicationSQL)
		r.AwaitWrites()
		r.Exec(createPublicationSQL)
		r.restartAndRecover()
	})
}

// A standby acquires the slot for a moment when a recovery begins. The stream must still resume after the rows that it cannot decode.
func TestRecoveryAdvancesASlotThatWasInUse(t *testing.T) {
	t.Parallel()
	r := start(t, deployment.Config{FakeKafka: true})
	r.Exec(dropPublicationSQL)
	r.awaitLog(0, droppedPublicationAdvice)
	release := r.holdSlot()
	r.AwaitWrites()
	r.Exec(createPublicationSQL)
	r.awaitLog(0, "cannot be advanced past the polled events yet")
	release()
	r.awaitLog(0, "slot recovery complete")
	r.AwaitWrites()
	r.RequireDelivered()
	r.requireNewestLast()
	if recoveries := strings.Count(r.relay.Stderr(), "slot recovery started"); recoveries != 1 {
		t.Errorf("%d recoveries, want 1", recoveries)
	}
}

// holdSlot acquires the slot, without decoding or confirming anything.
func (r *rig) holdSlot() (release func()) {
	r.t.Helper()
	slot := deployment.Query[string](r.Deployment, `SELECT slot_name::text FROM pg_replication_slots`)
	options := pglogrepl.StartReplicationOptions{PluginArgs: []string{"proto_version '1'", "publication_names 'unused'"}}
	wait.Until(r.t, deployment.Timeout, "the slot is acquired", func(ctx context.Context) error {
		conn, err := pgconn.Connect(ctx, r.AdminURL()+"&replication=database")
		if err != nil {
			return err
		}
		release = func() { conn.Close(context.Background()) } //nolint:errcheck // the server frees the slot in any case
		r.t.Cleanup(release)
		return pglogrepl.StartReplication(ctx, conn, slot, pgtest.FarAhead, options)
	})
	return release
}

// restartAndRecover requires a new relay to send what the stream lacks, in order, and to stream again.
func (r *rig) restartAndRecover() {
	r.t.Helper()
	r.restart()
	r.awaitLog(0, "slot recovery complete")
	r.AwaitWrites()
	r.awaitCheckpoint()
	r.relay.AwaitReady(r.t)
	r.RequireDelivered()
	r.requireNewestLast()
}

// The slot keeps these rows without their payload, so the stream must not replay them after the recovery.
func TestRequiredColumnIsUnpublishedForAWhile(t *testing.T) {
	t.Parallel()
	r := start(t, deployment.Config{Server: pgserver.Config{Major: pgtest.MajorSince(t, 15)}, FakeKafka: true})
	r.Exec(`ALTER PUBLICATION outbox_relay SET TABLE outbox (id, aggregatetype, aggregateid, type, position)`)
	r.relay.MustEnd(t, exitConfig, "payload")
	r.awaitIdleSlot()
	r.Exec(`ALTER PUBLICATION outbox_relay SET TABLE outbox`)
	r.restartAndRecover()
}

// The server ends the stream, and frees the slot, before the relay has acquired its progress row.
func TestUndecodableSlotStopsRelayWithoutPositionColumn(t *testing.T) {
	t.Parallel()
	r := &rig{Deployment: deployment.New(t, deployment.Config{Server: pgserver.Config{Major: oldestMajor}, FakeKafka: true}), t: t}
	r.SetUp("-slot.create")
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
