package database_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/slotrow"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// historyMessage is what the relay logs when it meets another history than it has read.
const historyMessage = "the server's WAL history has changed, as after a failover or restore; resuming from the slot's position"

// hosts is a connection string with both servers, of which the relay takes the first that it can connect to.
func hosts(first, second *pgserver.Server, database string) string {
	return fmt.Sprintf("postgres://postgres@127.0.0.1:%d,127.0.0.1:%d/%s?sslmode=disable", first.Port(), second.Port(), database)
}

// copyOf stops a server, copies it and starts it again. The copy is stopped.
func copyOf(t testing.TB, server *pgserver.Server, config pgserver.Config, slots bool) *pgserver.Server {
	t.Helper()
	stop(t, server)
	c, err := server.Copy(wait.Context(t, patience), config, slots)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("end of the copy's log:\n%s", c.LogTail(30))
		}
		if err := c.Close(); err != nil {
			t.Errorf("close the copy: %v", err)
		}
	})
	start(t, server)
	return c
}

func stop(t testing.TB, server *pgserver.Server) {
	t.Helper()
	if err := server.Stop(wait.Context(t, patience), pgserver.Fast); err != nil {
		t.Fatal(err)
	}
}

func start(t testing.TB, server *pgserver.Server) {
	t.Helper()
	if err := server.Start(wait.Context(t, patience)); err != nil {
		t.Fatal(err)
	}
}

// fillWAL makes sure that the server's positions are far above those of another.
func fillWAL(t testing.TB, dsn string) {
	t.Helper()
	for range 4 {
		execAt(t, dsn, `CREATE TABLE IF NOT EXISTS filler (n int)`, `INSERT INTO filler VALUES (1)`, `SELECT pg_switch_wal()`)
	}
}

// TestOtherServer puts another server, of another system identifier, in the server's place: somebody has restored a
// dump. Its slot counts, and the positions of the old server mean nothing.
func TestOtherServer(t *testing.T) {
	t.Parallel()
	server, other := pgtest.New(t, pgserver.Config{}), pgtest.New(t, pgserver.Config{OwnIdentity: true})
	r := newRigOn(t, server, outboxTable)
	if err := other.CreateDatabase(wait.Context(t, patience), r.db.Name); err != nil {
		t.Fatal(err)
	}
	dsn := other.DSN(r.db.Name)
	execAt(t, dsn, outboxTable, slotrow.SQL(r.db.Name), `CREATE PUBLICATION outbox_relay FOR TABLE outbox`, `SELECT pg_create_logical_replication_slot(current_database(), 'pgoutput')`)
	insertAt(t, dsn, "o1")
	r.dsn = hosts(server, other, r.db.Name)
	p := r.stream(t)
	fillWAL(t, r.db.DSN)
	r.insert(t, "r1")
	r.records(t, "r1")
	r.awaitConfirmed(t)
	mark := p.Mark()
	stop(t, server)
	p.Await(t, mark, historyMessage)
	insertAt(t, dsn, "o2")
	if got := strings.Join(ids(r.records(t, "o2")), " "); got != "r1 o1 o2" {
		t.Errorf("records %s, want r1 o1 o2", got)
	}
	p.Stop(t)
}
