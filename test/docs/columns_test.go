package docs_test

import (
	"slices"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/judge"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// TestChangingColumns adds a column while an event waits, and renames one under a running relay, as the manual says.
func TestChangingColumns(t *testing.T) {
	const topic = "outbox.event.order"
	g := follow(t, "docs/getting-started.md", topic, topic, "outbox.event.invoice")
	write := func(key string) {
		g.db.Exec(t, `INSERT INTO outbox VALUES (DEFAULT, 'order', '`+key+`', 'Changed', '{}')`)
	}
	g.next(t) // configuration
	g.next(t) // setup
	g.next(t) // relay
	g.awaitLog(t, "mode changed")
	g.stop(t)
	g.blocks = slices.DeleteFunc(read(t, tablePage).in("sh"), func(b block) bool { return b.mark == "" })

	write("before the new column")
	g.next(t) // migration
	g.next(t) // relay
	g.awaitLog(t, "relaying rows from before a column change")
	if region, sent := firstRecord(t, g.brokers, topic)["header `region`"]; sent {
		t.Errorf("the older event has the region %q", region)
	}
	g.db.Exec(t, `INSERT INTO outbox (aggregatetype, aggregateid, type, region) VALUES ('invoice', '1', 'Changed', 'north')`)
	if record := firstRecord(t, g.brokers, "outbox.event.invoice"); record["header `region`"] != "north" {
		t.Errorf("the newer event is %q", record)
	}

	g.next(t) // rename
	write("after the rename")
	if code, err := g.relay.Wait(wait.Context(t, stepTime)); err != nil || code != 2 {
		t.Fatalf("the relay exited with %d (%v), want 2", code, err)
	}
	g.next(t) // relay
	if records := g.arrived(t, 2); !slices.ContainsFunc(records, func(r judge.Record) bool { return r.Key == "after the rename" }) {
		t.Errorf("no record has the key from the renamed column: %v", records)
	}
	g.stop(t)
	g.dropSlot(t)
}

func (g *guide) awaitLog(t *testing.T, text string) {
	t.Helper()
	if _, err := g.relay.WaitLog(wait.Context(t, stepTime), 0, procs.Contains(text)); err != nil {
		t.Fatal(err)
	}
}
