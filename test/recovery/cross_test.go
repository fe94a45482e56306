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

// Package polling released Cross, with which a program that reads the slot itself hands over to polling.
//
//nolint:staticcheck // It covers the deprecated API.
func TestCrossHandsOverToPolling(t *testing.T) {
	t.Parallel()
	r := setUp(t, deployment.Config{FakeKafka: true})
	r.restart()
	r.awaitCheckpoint()
	r.stopRelay()
	tables, err := replication.ParseList("public.outbox")
	r.must(err)
	cfg := polling.Config{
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
	if _, err := polling.Cross(r.Context(), cfg); replication.Reason(err) != "stream_ended" {
		t.Fatalf("Cross without a stream: %v", err)
	}

	stream, err := pgconn.Connect(r.Context(), r.AdminURL()+"&replication=database")
	r.must(err)
	defer func() { r.must(stream.Close(r.Context())) }()
	r.must(pglogrepl.StartReplication(r.Context(), stream, "outbox_relay", 0,
		pglogrepl.StartReplicationOptions{PluginArgs: []string{"proto_version '1'", "publication_names 'outbox_relay'"}}))
	crossing, err := polling.Cross(r.Context(), cfg)
	r.must(err)
	defer crossing.Close()

	r.Exec(r.InsertSQL())
	var commit pglogrepl.LSN
	r.must(commit.Scan(deployment.Query[string](r.Deployment, `SELECT pg_current_wal_lsn()::text`)))
	rel := &schema.Relation{OID: deployment.Query[uint32](r.Deployment, `SELECT 'outbox'::regclass::oid`), Columns: []schema.Column{{Name: "position"}}}
	if polled, err := crossing.Done(rel, []schema.Datum{{Kind: schema.Text, Bytes: []byte("1")}}, commit); polled || err != nil || !crossing.Past(commit) {
		t.Fatalf("a new row counts as polled: %t, %v", polled, err)
	}
	if barrier, err := crossing.Leave(r.Context(), func(int) {}); barrier < commit || err != nil {
		t.Fatalf("the barrier is %s after a commit at %s: %v", barrier, commit, err)
	}
	r.must(crossing.Finish(r.Context()))
	if !deployment.Query[bool](r.Deployment, `SELECT mode = 'polling' AND done = 1 AND owner IS NULL FROM outbox_relay`) {
		t.Error("polling would not continue after the streamed row")
	}
}
