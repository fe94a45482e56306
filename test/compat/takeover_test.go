package compat_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/test/harness/debezium"
	"github.com/outbox-relay/outbox-relay/test/harness/judge"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkaserver"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
	"github.com/outbox-relay/outbox-relay/test/harness/load"
	"github.com/outbox-relay/outbox-relay/test/harness/need"
	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

const (
	takeoverTimeout = 6 * time.Minute
	phaseRows       = 1500 // that must arrive in each phase before the next one begins
	rowsPerSecond   = 400  // of all writers together, through all phases
)

// TestTakeover goes the way of docs/migrating-from-debezium.md and back, while applications write: Debezium streams, the
// relay takes its slot and publication over with Debezium's own configuration files, Debezium continues. Every committed
// row must arrive, in order, and Debezium must repeat nothing of what the relay has sent.
func TestTakeover(t *testing.T) {
	t.Parallel()
	need.FullSuite(t, "Debezium")
	tests := []struct {
		name       string
		autocreate string // publication.autocreate.mode
		how        handover
		recovery   bool // also follow "After the takeover"
	}{
		{"publication for all tables, connector stopped", "all_tables", connectorStopped, true},
		{"filtered publication, worker killed", "filtered", workerKilled, false},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			m := newMigration(t, tt.autocreate)
			m.startDebezium(t)
			stopLoad := m.write(t)
			m.awaitRows(t, phaseRows)
			m.verifyRecords(t)
			m.createProgressTable(t, "")
			m.endDebezium(t, tt.how)

			relay := m.startRelay(t)
			m.awaitRows(t, phaseRows)
			if tt.recovery {
				relay = m.addAndRemoveRecovery(t, relay)
			}
			m.stopRelay(t, relay)

			m.resumeDebezium(t, tt.how)
			m.awaitRows(t, phaseRows)
			stopLoad()
			m.awaitAll(t)
			m.endDebezium(t, tt.how)
			m.judge(t)
		})
	}
}

// handover is how Debezium is ended before the relay takes over.
type handover int

const (
	connectorStopped handover = iota // by Connect's REST interface, the worker runs on
	workerKilled                     // by SIGKILL
)

// migration is one database whose outbox changes hands.
type migration struct {
	ctx       context.Context
	cluster   *kafkaserver.Cluster
	db        *pgtest.DB
	conn      *pgx.Conn
	config    debezium.Config
	connector debezium.Connector
	load      *load.Load
	ledger    *ledger
	worker    *debezium.Worker
	types     []string // aggregate types
	relayRuns int
	// deleteRows makes the writers delete each row in the transaction that inserts it.
	deleteRows bool
}

const migrationSlot = "debezium"

func newMigration(t *testing.T, autocreate string) *migration {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), takeoverTimeout)
	t.Cleanup(cancel)
	prefix := kafkatest.UniquePrefix(t)
	m := &migration{
		ctx: ctx, cluster: kafkatest.Shared(t), db: pgtest.CreateDB(t, pgtest.New(t, pgserver.Config{})),
		types: []string{prefix + "order", prefix + "customer"},
	}
	m.conn = m.db.Connect(t)
	for _, kind := range m.types {
		kafkatest.Topic(t, m.cluster, load.Topic(kind), partitions)
	}
	if err := load.CreateTable(ctx, m.db.DSN); err != nil {
		t.Fatal(err)
	}
	m.connector = debezium.Outbox("outbox", m.db.Server.Port(), m.db.Name, migrationSlot, map[string]string{"publication.autocreate.mode": autocreate})
	m.config = debezium.Config{
		Bootstrap: m.cluster.Bootstrap(), Dir: t.TempDir(), Connectors: []debezium.Connector{m.connector}, JVMFlags: debezium.Brief,
		Settings: map[string]string{"offset.flush.interval.ms": "1000"}, // the default of a minute is as long as the test
	}
	m.ledger = newLedger(t, m.cluster.Addrs(), m.types)
	return m
}

// write lets applications write from now on, until the returned function is called.
func (m *migration) write(t *testing.T) (stop func()) {
	t.Helper()
	m.load = load.New(load.Config{
		DSN: m.db.DSN, AggregateTypes: m.types, Keys: 50, RowsPerSecond: rowsPerSecond, RollbackShare: 0.1, SavepointShare: 0.2,
		DeleteRows: m.deleteRows,
	})
	ctx, cancel := context.WithCancel(m.ctx)
	done := make(chan error, 1)
	go func() { done <- m.load.Run(ctx) }()
	stopped := false
	stop = func() {
		cancel()
		if stopped {
			return
		}
		stopped = true
		if err := <-done; err != nil {
			t.Errorf("write rows: %v", err)
		}
	}
	t.Cleanup(stop)
	return stop
}

func (m *migration) startDebezium(t *testing.T) {
	t.Helper()
	worker, err := debezium.Start(m.ctx, m.config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := worker.Close(); err != nil {
			t.Error(err)
		}
	})
	m.worker = worker
	if err := worker.AwaitStreaming(m.ctx, m.connector.Name, migrationSlot, m.conn); err != nil {
		t.Fatal(err)
	}
}

// endDebezium waits until the server has seen the end, too.
func (m *migration) endDebezium(t *testing.T, how handover) {
	t.Helper()
	var err error
	switch how {
	case connectorStopped:
		err = m.worker.StopConnector(m.ctx, m.connector.Name)
	case workerKilled:
		err = m.worker.Kill()
	}
	if err != nil {
		t.Fatal(err)
	}
	err = wait.Poll(m.ctx, 20*time.Millisecond, func(ctx context.Context) error {
		var active bool
		err := m.conn.QueryRow(ctx, slotInUse, migrationSlot).Scan(&active)
		if err == nil && active {
			err = fmt.Errorf("slot %q is still in use", migrationSlot)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

// resumeDebezium lets Debezium continue where the slot is. What Connect remembers of the connector's position is
// removed: the slot has moved on without it.
func (m *migration) resumeDebezium(t *testing.T, how handover) {
	t.Helper()
	if how != connectorStopped {
		if err := os.Remove(m.config.OffsetsFile()); err != nil {
			t.Fatal(err)
		}
		m.startDebezium(t)
		return
	}
	name := m.connector.Name
	if err := m.worker.StartAnew(m.ctx, name); err != nil {
		t.Fatal(err)
	}
	if err := m.worker.AwaitStreaming(m.ctx, name, migrationSlot, m.conn); err != nil {
		t.Fatal(err)
	}
}

// slotInUse is how the document says to look whether Debezium has let go of its slot.
const slotInUse = `SELECT active FROM pg_replication_slots WHERE slot_name = $1 AND database = current_database()`

// startRelay starts the relay with the two files that Debezium ran with.
func (m *migration) startRelay(t *testing.T, options ...string) *procs.Proc {
	t.Helper()
	m.relayRuns++
	args := slices.Concat(strings.Fields(takeoverArguments), options, []string{"-web.listen-address", "127.0.0.1:0"})
	relay := proctest.StartProgram(t, procs.Config{Path: proctest.Build(t, procs.RelayPackage), Args: args, Dir: m.configDir(t)})
	if _, err := relay.WaitLog(m.ctx, 0, procs.Field("message", "streaming")); err != nil {
		t.Fatal(err)
	}
	return relay
}

func (m *migration) stopRelay(t *testing.T, relay *procs.Proc) {
	t.Helper()
	if code, err := relay.Stop(m.ctx); err != nil || code != 0 {
		t.Fatalf("the relay ended with exit code %d, error %v, after SIGTERM; its last lines:\n%s", code, err, relay.Tail(10))
	}
}

// configDir returns a directory with the files that takeoverArguments names.
func (m *migration) configDir(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	if err := m.connector.Write(filepath.Join(dir, "connector.json")); err != nil {
		t.Fatal(err)
	}
	if err := os.Link(m.config.PropertiesFile(), filepath.Join(dir, "connect.properties")); err != nil {
		t.Fatal(err)
	}
	return dir
}

// takeoverArguments are those of the relay's command line in the document.
const takeoverArguments = "-config connector.json -config connect.properties"

// awaitRows waits until so many more rows have been committed and have arrived.
func (m *migration) awaitRows(t *testing.T, n int) {
	t.Helper()
	if err := m.load.WaitRows(m.ctx, m.load.Rows()+n); err != nil {
		t.Fatal(err)
	}
	m.awaitAll(t)
}

// awaitAll waits until everything that is committed now has arrived.
func (m *migration) awaitAll(t *testing.T) {
	t.Helper()
	if err := m.ledger.consumer.WaitFor(m.ctx, m.committed(t)); err != nil {
		t.Fatal(err)
	}
}

// committed is what the table holds now.
func (m *migration) committed(t *testing.T) []judge.Committed {
	t.Helper()
	rows, err := load.ReadTable(m.ctx, m.db.DSN)
	if err != nil {
		t.Fatal(err)
	}
	return rows
}
