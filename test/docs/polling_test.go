package docs_test

import (
	"context"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/load"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// existingOutbox has rows from before the setup, and no position column.
const existingOutbox = `CREATE TABLE outbox (
	id uuid PRIMARY KEY DEFAULT gen_random_uuid(), aggregatetype text NOT NULL, aggregateid text NOT NULL, type text NOT NULL,
	payload jsonb, created_at timestamptz NOT NULL DEFAULT now());
	INSERT INTO outbox (aggregatetype, aggregateid, type) SELECT 'order', i, 'OrderPlaced' FROM generate_series(1, 20) i`

// TestPolling follows docs/polling.md while applications write: from polling to the WAL, and back.
// Every row that is committed after the setup arrives, and no older one.
func TestPolling(t *testing.T) {
	topic := load.Topic("order")
	g := follow(t, "docs/polling.md", topic, topic)
	g.db.Exec(t, existingOutbox)
	g.configure(t, "database.url="+g.relayURL+"\nbootstrap.servers="+g.brokers+"\nsnapshot.mode=no_data\n")
	if out := g.next(t); strings.Contains(out, "error") { // role, set-up, check
		t.Errorf("check: %s", out)
	}
	writing, stop := context.WithCancel(t.Context())
	defer stop()
	writers := load.New(load.Config{DSN: g.db.DSN, AggregateTypes: []string{"order"}, RowsPerSecond: 200, Writers: 2})
	written := make(chan error, 1)
	go func() { written <- writers.Run(writing) }()
	more := func() {
		t.Helper()
		_, ids := g.consumer.Count()
		g.arrived(t, ids+20)
	}
	g.next(t) // relay
	more()
	g.stop(t)
	g.next(t) // role and publication for the WAL
	for range 2 {
		g.next(t) // relay in the other mode
		more()
		if _, err := g.relay.WaitLog(wait.Context(t, stepTime), 0, procs.Contains("mode changed")); err != nil {
			t.Fatal(err)
		}
		more()
		if len(g.blocks) > 1 {
			g.stop(t)
		}
	}
	g.next(t) // no slot any more
	stop()
	if err := <-written; err != nil {
		t.Fatalf("writers: %v", err)
	}
	want := writers.Rows()
	g.arrived(t, want)
	g.stop(t)
	if _, ids := g.consumer.Count(); ids != want {
		t.Errorf("%d events, want %d", ids, want)
	}
}
