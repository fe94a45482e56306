package docs_test

import (
	"context"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/schema/outbox"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// payOrder is the README's Go example.
func payOrder(ctx context.Context, pool *pgx.Conn) error {
	err := pgx.BeginFunc(ctx, pool, func(tx pgx.Tx) error {
		// Update the aggregate first: its row lock orders the events of this key.
		if _, err := tx.Exec(ctx, `UPDATE orders SET state = 'paid' WHERE id = $1`, "42"); err != nil {
			return err
		}
		return outbox.Write(ctx, tx, outbox.Event{
			AggregateType: "order", AggregateID: "42", Type: "OrderPaid", Payload: map[string]int{"cents": 1250},
		})
	})
	return err
}

func TestReadmeExampleIsTheTestedOne(t *testing.T) {
	t.Parallel()
	source, err := os.ReadFile("readme_test.go")
	if err != nil {
		t.Fatal(err)
	}
	example := read(t, "README.md").in("go")[0].text
	if !strings.Contains(strings.ReplaceAll(string(source), "\n\t", "\n"), example) {
		t.Errorf("payOrder differs from the README's example:\n%s", example)
	}
}

// TestReadme runs the README's file, its three commands and its Go example.
func TestReadme(t *testing.T) {
	const topic = "outbox.event.order"
	g := follow(t, "README.md", topic)
	local := strings.NewReplacer("postgres://outbox_relay:PASSWORD@db:5432/shop", g.relayURL, "kafka:9092", g.brokers)
	file := local.Replace(read(t, "README.md").in("properties")[0].text)
	if !strings.Contains(file, g.relayURL) || !strings.Contains(file, g.brokers) {
		t.Fatalf("the README's addresses have changed:\n%s", file)
	}
	g.configure(t, file)
	commands := strings.Split(strings.TrimSpace(g.blocks[0].text), "\n")
	if len(commands) != 3 {
		t.Fatalf("want three commands, got %q", commands)
	}
	g.blocks = []block{{text: commands[0]}, {text: commands[1], mark: "stays"}, {text: commands[2], mark: "stays"}}
	g.next(t)
	g.next(t)
	g.next(t)
	if _, err := g.pruner.WaitLog(wait.Context(t, stepTime), 0, procs.Regexp(regexp.MustCompile("pruning table"))); err != nil {
		t.Fatal(err)
	}

	g.db.Exec(t, `CREATE TABLE orders AS SELECT '42' AS id, 'placed' AS state`)
	conn := g.db.Connect(t)
	if err := payOrder(t.Context(), conn); err != nil {
		t.Fatal(err)
	}
	g.arrived(t, 1)
	record := firstRecord(t, g.brokers, topic)
	if record["key"] != "42" || record["value"] != `{"cents": 1250}` || record["header `id`"] == "" || record["header `eventType`"] != "OrderPaid" {
		t.Errorf("the record is %q", record)
	}
	g.stop(t)
	if code, err := g.pruner.Stop(wait.Context(t, stepTime)); err != nil || code != 0 {
		t.Fatalf("the pruner exited with %d (%v)", code, err)
	}
	g.dropSlot(t)
}
