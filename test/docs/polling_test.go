package docs_test

import (
	"context"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/load"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// polled is the table of a usual polling relay, which has sent half of its rows.
const polled = `CREATE TABLE outbox (
	id uuid PRIMARY KEY DEFAULT gen_random_uuid(), aggregatetype text NOT NULL, aggregateid text NOT NULL, type text NOT NULL,
	payload jsonb, created_at timestamptz NOT NULL DEFAULT now(), sent_at timestamptz);
	INSERT INTO outbox (aggregatetype, aggregateid, type, sent_at) SELECT 'order', i, 'OrderPlaced', CASE WHEN i % 2 = 0 THEN now() END FROM generate_series(1, 20) i`

// TestPolling follows docs/polling.md while applications write: from a usual poller to the relay's own, from there to
// the WAL, and back. Every row that is committed arrives, and what the old poller has sent does not come again.
func TestPolling(t *testing.T) {
	topic := load.Topic("order")
	g := follow(t, "docs/polling.md", topic, topic)
	g.db.Exec(t, polled)
	g.configure(t, "database.url="+g.relayURL+"\nbootstrap.servers="+g.brokers+"\n")
	writing, stop := context.WithCancel(t.Context())
	defer stop()
	writers := load.New(load.Config{DSN: g.db.DSN, AggregateTypes: []string{"order"}, RowsPerSecond: 200, Writers: 2})
	written := make(chan error, 1)
	go func() { written <- writers.Run(writing) }()
	if out := g.next(t); strings.Contains(out, "error") { // role, set-up, check
		t.Errorf("check: %s", out)
	}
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
	want := writers.Rows() + 10
	g.arrived(t, want)
	g.stop(t)
	if _, ids := g.consumer.Count(); ids != want {
		t.Errorf("%d events, want %d", ids, want)
	}
}
