package pattern_test

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outbox-relay/outbox-relay/schema"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// A restore sets the counters back. The writer, the remedy and the consumer are all those of docs/pattern.md.
func TestNumberedEventsAfterARestore(t *testing.T) {
	t.Parallel()
	const topic = "outbox.event.order"
	brokers, _ := kafkatest.NewFake(t, 1, []string{topic})
	original := pgtest.New(t, pgserver.Config{})
	shop := pgtest.CreateDB(t, original)
	shop.Exec(t, schema.DDL+schema.DDLSequence+`CREATE TABLE orders AS SELECT '42' AS id, 'new' AS state`)
	relay := func(db *pgtest.DB, args ...string) *proctest.Relay {
		return proctest.Launch(t, procs.Config{Args: append([]string{
			"-database.url", db.DSN, "-bootstrap.servers", brokers, "-slot.recover",
			"-table.fields.additional.placement", "sequence:header,type:header",
		}, args...)})
	}
	write := func(db *pgtest.DB, state string) {
		db.Exec(t, edited(t, documentedSQL(t, "sequence"), "OrderShipped", state, "shipped", state))
	}
	consumer := newDocumentedConsumer(t, brokers, topic)

	relay(shop, "-setup").MustEnd(t, 0)
	running := relay(shop).Streaming(t)
	write(shop, "placed")
	consumer.require(t, "placed")
	running.Stop(t)
	must(t, "stop the server", original.Stop(wait.Context(t, patience), pgserver.Fast))
	backup, err := original.Copy(wait.Context(t, patience), pgserver.Config{}, false)
	must(t, "back up the server", err)
	t.Cleanup(func() { must(t, "close the restored server", backup.Close()) })

	must(t, "start the server", original.Start(wait.Context(t, patience)))
	running = relay(shop).Streaming(t)
	for _, state := range []string{"paid", "shipped"} {
		write(shop, state)
		consumer.require(t, state)
	}
	running.Stop(t)

	restored := &pgtest.DB{Server: backup, Name: shop.Name, DSN: backup.DSN(shop.Name)}
	restored.Exec(t, documentedSQL(t, "restore"))
	running = relay(restored).Streaming(t)
	write(restored, "cancelled")
	consumer.require(t, "cancelled")
	running.Stop(t)
}

// documentedSQL returns the SQL of docs/pattern.md that has a name.
func documentedSQL(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile("../../docs/pattern.md")
	must(t, "read the document", err)
	blocks := documented.FindAllStringSubmatch(string(text), -1)
	i := slices.IndexFunc(blocks, func(block []string) bool { return block[1] == name })
	if i < 0 {
		t.Fatalf("the document has no SQL named %s", name)
	}
	return blocks[i][2]
}

// edited applies pairs of an example value and its replacement.
func edited(t *testing.T, sql string, pairs ...string) string {
	t.Helper()
	for pair := range slices.Chunk(pairs, 2) {
		if !strings.Contains(sql, pair[0]) {
			t.Fatalf("%q is not in:\n%s", pair[0], sql)
		}
	}
	return strings.NewReplacer(pairs...).Replace(sql)
}

// documentedConsumer keeps the latest state of order 42, in a database that the restore does not touch.
type documentedConsumer struct {
	client *kgo.Client
	conn   *pgx.Conn
}

func newDocumentedConsumer(t *testing.T, brokers, topic string) *documentedConsumer {
	t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(brokers, ",")...), kgo.ConsumeTopics(topic))
	must(t, "create the consumer", err)
	t.Cleanup(client.Close)
	db := pgtest.NewDB(t)
	db.Exec(t, schema.DDLInbox+`CREATE TABLE invoices AS SELECT '42' AS order_id, 0 AS cents, 'new' AS state`)
	return &documentedConsumer{client: client, conn: db.Connect(t)}
}

// require consumes up to the event with a state, and demands that it has had its effect.
func (c *documentedConsumer) require(t *testing.T, state string) {
	t.Helper()
	ctx := wait.Context(t, patience)
	headers := map[string]string{}
	for headers["type"] != state {
		fetches := c.client.PollRecords(ctx, 1)
		must(t, "wait for the event "+state, fetches.Err())
		for _, record := range fetches.Records() {
			for _, header := range record.Headers {
				headers[header.Key] = string(header.Value)
			}
			c.apply(t, headers["id"], headers["sequence"], headers["type"])
		}
	}
	if got := one[string](t, c.conn, `SELECT state FROM invoices`); got != state {
		t.Fatalf("the consumer has ignored event %s, and has the state %s instead of %s", headers["sequence"], got, state)
	}
}

// apply runs the page's statements, and commits early after INSERT 0 0, as their comments say.
func (c *documentedConsumer) apply(t *testing.T, id, number, state string) {
	t.Helper()
	ctx := wait.Context(t, patience)
	script := edited(t, documentedSQL(t, "once"), "0199e1c5-7c1e-7b4f-9d52-6f1a3c9c2b11", id, "'42', 3)", "'42', "+number+")", "shipped", state)
	for statement := range strings.SplitSeq(strings.TrimSpace(script), ";\n") {
		tag, err := c.conn.Exec(ctx, statement)
		must(t, statement, err)
		if tag.Insert() && tag.RowsAffected() == 0 {
			_, err = c.conn.Exec(ctx, "COMMIT")
			must(t, "commit", err)
			return
		}
	}
}
