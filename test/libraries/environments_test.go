package libraries_test

import (
	"context"
	"database/sql"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

const (
	eventTopic = "outbox.event.order"

	// connectorsMigration is the service's first migration, from the time when it used Debezium.
	connectorsMigration = `CREATE TABLE outbox (id uuid PRIMARY KEY DEFAULT gen_random_uuid(), aggregatetype text NOT NULL DEFAULT 'order',
	aggregateid text NOT NULL DEFAULT '1', type text NOT NULL DEFAULT 'Placed', payload text);
CREATE PUBLICATION dbz_publication FOR TABLE outbox;
`
	// deliveredHistory takes a page for each row, and more than 64 MB in all.
	deliveredHistory = `ALTER TABLE outbox SET (fillfactor = 10);
		INSERT INTO outbox (payload) SELECT repeat('x', 800) FROM generate_series(1, 8300)`
)

// environment is one database of the service. Its relay's slot is named like the database.
type environment struct {
	*pgtest.DB
	t       *testing.T
	relay   string // the binary
	role    string
	written atomic.Int64
}

func (e *environment) options() []string {
	return []string{
		"-database.url", strings.Replace(e.DSN, "postgres@", e.role+"@", 1), "-slot.name", e.Name, "-publication.name", "dbz_publication", "-slot.recover",
	}
}

func (e *environment) migrate(tool migrationTool, scripts ...string) {
	db, err := sql.Open("pgx", e.DSN)
	must(e.t, err)
	e.t.Cleanup(func() { must(e.t, db.Close()) })
	tool(e.t, db, scripts...)
}

func (e *environment) print(form string) string {
	out, err := exec.CommandContext(e.t.Context(), e.relay, append(e.options(), "-print-ddl="+form)...).Output()
	must(e.t, err)
	return string(out)
}

// startWriting inserts the events 1, 2 and so on until stop is called. No insert may fail.
func (e *environment) startWriting() (stop func()) {
	conn := e.Connect(e.t)
	ctx, cancel := context.WithCancel(e.t.Context())
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		for ctx.Err() == nil {
			_, err := conn.Exec(context.WithoutCancel(ctx), "INSERT INTO outbox (payload) SELECT $1::text FROM pg_sleep(0.005)", strconv.FormatInt(e.written.Load()+1, 10))
			if err != nil {
				e.t.Errorf("the writer: %v", err)
				return
			}
			e.written.Add(1)
		}
	}()
	stop = func() { cancel(); <-stopped }
	e.t.Cleanup(stop)
	e.awaitWrites()
	return stop
}

func (e *environment) awaitWrites() {
	before := e.written.Load()
	wait.Until(e.t, time.Minute, "the writer commits events", func(context.Context) error {
		if e.written.Load() < before+5 {
			return sql.ErrNoRows
		}
		return nil
	})
}

// requireDelivery starts the relay, and requires that it streams, and sends the writer's events in order and no others.
func (e *environment) requireDelivery(stopWriting func()) {
	brokers, _ := kafkatest.NewFake(e.t, 1, []string{eventTopic})
	relay := proctest.Launch(e.t, procs.Config{Path: e.relay, Args: append(e.options(), "-bootstrap.servers", brokers)})
	relay.AwaitSlot(e.t)
	e.awaitWrites()
	stopWriting()
	last := strconv.FormatInt(e.written.Load(), 10)
	endsWithLast := func(records []*kgo.Record) bool {
		return len(records) > 0 && string(records[len(records)-1].Value) == last
	}
	next := 1
	for _, record := range kafkatest.Read(e.t, []string{brokers}, endsWithLast, eventTopic) {
		switch n, err := strconv.Atoi(string(record.Value)); {
		case err != nil || n > next:
			e.t.Fatalf("got event %.20s, want %d", record.Value, next)
		case n == next:
			next++
		}
	}
	relay.Stop(e.t)
}

func TestOneMigrationServesEveryEnvironment(t *testing.T) {
	t.Parallel()
	relay := filepath.Join(t.TempDir(), "outbox-relay")
	if out, err := exec.CommandContext(t.Context(), "go", "build", "-C", "../..", "-o", relay, procs.RelayPackage).CombinedOutput(); err != nil {
		t.Fatalf("build the relay: %v\n%s", err, out)
	}
	for name, tool := range migrationTools {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			development := &environment{DB: pgtest.NewDB(t), t: t, relay: relay}
			development.role = development.Name
			development.Exec(t, "CREATE ROLE "+development.role+" LOGIN REPLICATION")
			development.migrate(tool, connectorsMigration)
			files := []string{connectorsMigration, development.print("migration"), development.print("index")}
			newEnvironment := func() *environment {
				return &environment{DB: pgtest.NewDB(t), t: t, relay: relay, role: development.role}
			}

			production := newEnvironment()
			production.migrate(tool, connectorsMigration)
			production.Exec(t, deliveredHistory)
			production.Exec(t, "SELECT pg_create_logical_replication_slot(current_database(), 'pgoutput')")
			stopWriting := production.startWriting()
			// The connector has read its slot, and has not confirmed the latest events.
			production.Exec(t, `SELECT count(*) FROM pg_logical_slot_peek_binary_changes(current_database(), NULL, NULL,
				'proto_version', '1', 'publication_names', 'dbz_publication')`)
			production.migrate(tool, files...)
			production.requireDelivery(stopWriting)

			// The preview has another slot.name than the files, and the connector's empty database has the same.
			for _, e := range []*environment{newEnvironment(), development} {
				e.migrate(tool, files...)
				e.requireDelivery(e.startWriting())
			}
		})
	}
}
