package browser_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"go.uber.org/goleak"

	"github.com/outbox-relay/outbox-relay/test/browser"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

func TestMain(m *testing.M) {
	goleak.VerifyTestMain(proctest.WithShared(kafkatest.WithShared(pgtest.WithShared(m))))
}

const outbox = `CREATE TABLE outbox (id uuid PRIMARY KEY, aggregatetype text NOT NULL, aggregateid text NOT NULL, type text NOT NULL, payload jsonb)`

// A person watches a real relay through its good and bad times: events arrive, the brokers go away, PostgreSQL gives the
// slot up. The page shows each without being loaded again.
func TestWatchingARelay(t *testing.T) {
	tab := browser.Open(t)
	server := pgtest.New(t, pgserver.Config{Settings: map[string]string{"max_slot_wal_keep_size": "1MB"}})
	db := pgtest.CreateDB(t, server)
	db.Exec(t, outbox)
	bootstrap, cluster := kafkatest.NewFake(t, 1, []string{"outbox.event.Order"})
	options := []string{"-database.url", db.DSN, "-slot.name", "watched", "-bootstrap.servers", bootstrap, "-slot.recover=false"}
	proctest.SetUp(t, options...)
	p := proctest.Launch(t, procs.Config{Args: options}).Listening(t)

	tab.Set(t, browser.Light)
	tab.Go(t, "http://"+p.Addr)
	tab.Await(t, `document.querySelector("#title").textContent === "Streaming."`)
	insert := func(n int) {
		db.Exec(t, `INSERT INTO outbox VALUES ($1, 'Order', 'k', 'Placed', '{"secret": "payload"}')`, fmt.Sprintf("a0000000-0000-4000-8000-%012d", n))
	}
	insert(1)
	tab.Await(t, `document.querySelector("#events .id")?.textContent === "a0000000-0000-4000-8000-000000000001"`)
	tab.Await(t, `document.querySelector("#topics td")?.textContent === "outbox.event.Order"`)
	audit(t, tab, "healthy")

	cluster.Close()
	insert(2)
	tab.Await(t, `document.querySelector("#title").textContent === "Kafka is unreachable." && document.querySelector("#unacked").textContent === "1"`)
	tab.Await(t, `document.querySelector("#log .warn") !== null`)
	audit(t, tab, "brokers gone")
	if all := browser.Eval[string](t, tab, `document.documentElement.outerHTML`); strings.Contains(all, "payload\"") {
		t.Error("a payload is shown")
	}

	loseSlot(t, db)
	p.MustEnd(t, 3)
	tab.AwaitText(t, "#title", "The relay is not responding.")
	tab.AwaitText(t, "#advice", "its log says which")
	audit(t, tab, "slot lost")
}

func audit(t *testing.T, tab *browser.Tab, state string) {
	t.Helper()
	for _, problem := range browser.Audit(t, tab) {
		t.Errorf("%s: %s", state, problem)
	}
}

// loseSlot writes WAL until the server gives the slot up.
func loseSlot(t *testing.T, db *pgtest.DB) {
	t.Helper()
	conn := db.Connect(t)
	db.Exec(t, `CREATE TABLE filler (n int)`)
	wait.Until(t, proctest.Patience, "the slot is lost", func(ctx context.Context) error {
		for _, sql := range []string{`INSERT INTO filler VALUES (1)`, `SELECT pg_switch_wal()`, `CHECKPOINT`} {
			if _, err := conn.Exec(ctx, sql); err != nil {
				return err
			}
		}
		var state string
		err := conn.QueryRow(ctx, `SELECT wal_status FROM pg_replication_slots WHERE slot_name = 'watched'`).Scan(&state)
		if err == nil && state != "lost" {
			err = fmt.Errorf("the slot is %s", state)
		}
		return err
	})
}
