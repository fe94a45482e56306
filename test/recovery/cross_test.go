package recovery_test

import (
	"context"
	"testing"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/outbox-relay/outbox-relay/replication"
	"github.com/outbox-relay/outbox-relay/replication/polling"
	"github.com/outbox-relay/outbox-relay/schema"
	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
)

// libraryConfig is the configuration of a program that uses package polling on the relay's slot.
func (r *rig) libraryConfig() polling.Config {
	r.t.Helper()
	tables, err := replication.ParseList("public.outbox")
	r.must(err)
	return polling.Config{
		Dial: func(ctx context.Context) (*pgx.Conn, error) {
			return pgx.Connect(ctx, r.AdminURL()+"&default_query_exec_mode=exec")
		},
		Name:     "outbox_relay",
		Owner:    "embedder",
		Tables:   &replication.Filter{IncludeTables: tables},
		Progress: polling.DefaultProgress,
		Position: polling.DefaultPosition,
		Recover:  true,
	}
}

// startStream starts a stream, and never reads it.
func (r *rig) startStream() {
	r.t.Helper()
	stream, err := pgconn.Connect(r.Context(), r.AdminURL()+"&replication=database")
	r.must(err)
	r.t.Cleanup(func() { r.must(stream.Close(context.WithoutCancel(r.Context()))) })
	r.must(pglogrepl.StartReplication(r.Context(), stream, "outbox_relay", 0,
		pglogrepl.StartReplicationOptions{PluginArgs: []string{"proto_version '1'", "publication_names 'outbox_relay'"}}))
}

// streamFirstRow writes the outbox's first row, passes it to crossing as a stream would, and returns an LSN after its commit.
//
//nolint:staticcheck // It covers the deprecated API.
func (r *rig) streamFirstRow(crossing *polling.Crossing) pglogrepl.LSN {
	r.t.Helper()
	r.Exec(r.InsertSQL())
	var commit pglogrepl.LSN
	r.must(commit.Scan(deployment.Query[string](r.Deployment, `SELECT pg_current_wal_lsn()::text`)))
	rel := &schema.Relation{OID: deployment.Query[uint32](r.Deployment, `SELECT 'outbox'::regclass::oid`), Columns: []schema.Column{{Name: "position"}}}
	if polled, err := crossing.Done(rel, []schema.Datum{{Kind: schema.Text, Bytes: []byte("1")}}, commit); polled || err != nil || !crossing.Past(commit) {
		r.t.Fatalf("a new row counts as polled: %t, %v", polled, err)
	}
	return commit
}

// Package polling released Cross, with which a program that reads the slot itself hands over to polling.
//
//nolint:staticcheck // It covers the deprecated API.
func TestCrossHandsOverToPolling(t *testing.T) {
	t.Parallel()
	r := setUp(t, deployment.Config{FakeKafka: true})
	r.restart()
	r.awaitCheckpoint()
	r.stopRelay()
	cfg := r.libraryConfig()
	if _, err := polling.Cross(r.Context(), cfg); replication.Reason(err) != "stream_ended" {
		t.Fatalf("Cross without a stream: %v", err)
	}

	r.startStream()
	crossing, err := polling.Cross(r.Context(), cfg)
	r.must(err)
	defer crossing.Close()

	commit := r.streamFirstRow(crossing)
	if barrier, err := crossing.Leave(r.Context(), func(int) {}); barrier < commit || err != nil {
		t.Fatalf("the barrier is %s after a commit at %s: %v", barrier, commit, err)
	}
	r.must(crossing.Finish(r.Context()))
	if !deployment.Query[bool](r.Deployment, `SELECT mode = 'polling' AND done = 1 AND owner IS NULL FROM outbox_relay`) {
		t.Error("polling would not continue after the streamed row")
	}
}

//nolint:staticcheck // It covers the deprecated API.
func TestCrossingCheckpointsAnAcknowledgedRow(t *testing.T) {
	t.Parallel()
	r := setUp(t, deployment.Config{FakeKafka: true})
	r.restart()
	r.awaitCheckpoint()
	r.stopRelay()
	r.startStream()
	crossing, err := polling.Cross(r.Context(), r.libraryConfig())
	r.must(err)
	defer crossing.Close()
	acknowledged := r.streamFirstRow(crossing) + 1

	ctx, stop := context.WithCancel(r.Context())
	defer stop()
	var last polling.CheckpointStatus
	err = crossing.Checkpoint(ctx, func() pglogrepl.LSN { return acknowledged }, func(status polling.CheckpointStatus) {
		if last = status; !status.At.IsZero() {
			stop()
		}
	})
	if err != nil || last.At.IsZero() || last.Doubt != nil {
		t.Fatalf("Checkpoint returned %v with the status %+v", err, last)
	}
	if !deployment.Query[bool](r.Deployment, `SELECT mode = 'replication' AND done = 1 AND gap_lo = '{}' FROM outbox_relay`) {
		t.Error("the checkpoint does not cover the acknowledged row")
	}
}

func TestCheckRecoveryRejectsDeletedEvents(t *testing.T) {
	t.Parallel()
	r := setUp(t, deployment.Config{FakeKafka: true})
	r.restart()
	r.awaitCheckpoint()
	r.Exec(r.InsertSQL())
	r.awaitCheckpoint()
	r.stopRelay()
	r.Await(`SELECT NOT active FROM pg_replication_slots WHERE slot_name = 'outbox_relay'`)
	r.Exec(`SELECT pg_drop_replication_slot('outbox_relay')`)
	r.Exec(r.InsertSQL())
	if err := polling.CheckRecovery(r.Context(), r.libraryConfig()); err != nil {
		t.Fatalf("with all rows: %v", err)
	}

	r.Exec(`DELETE FROM outbox`)
	if err := polling.CheckRecovery(r.Context(), r.libraryConfig()); replication.ClassOf(err) != replication.Human {
		t.Errorf("after an unsent row was deleted: got %v, want an error that needs an operator", err)
	}
}
