package polling_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5"
	"github.com/rs/zerolog"

	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/replication"
	"github.com/outbox-relay/outbox-relay/replication/polling"
	"github.com/outbox-relay/outbox-relay/schema"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/printed"
)

func addTable(t *testing.T, db *pgtest.DB, name string) {
	t.Helper()
	db.Exec(t, `CREATE TABLE `+name+` (id text PRIMARY KEY, payload text)`)
	setUp(t, db, standard("public."+name))
}

func TestTablesJoinAndLeaveWhileRunning(t *testing.T) {
	t.Parallel()
	db := outboxDB(t)
	db.Exec(t, `CREATE TABLE outbox_unready (id text)`)
	cfg := config(t, db.DSN, "a")
	cfg.Recheck, cfg.Lease = 100*time.Millisecond, time.Minute
	r := run(t, cfg, newEvents(), newCollector())
	addTable(t, db, "outbox_new")
	db.Exec(t, `INSERT INTO outbox_new VALUES ('first')`)
	rows(r).want(t, "first")
	db.Exec(t, `DROP TABLE outbox`)
	addTable(t, db, "outbox_next")
	db.Exec(t, `INSERT INTO outbox_next VALUES ('second')`)
	rows(r).want(t, "second")
	r.end(t, true)
	await(t, db, `SELECT bool_and(owner IS NULL) FROM outbox_relay`)

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	polling.Watch(ctx, cfg, time.Hour, func(s polling.Sample) {
		cancel()
		if s.Setup == nil || !strings.Contains(s.Setup.Error(), "outbox_unready") || len(s.Positions) != 2 {
			t.Errorf("positions %v, problem %v", s.Positions, s.Setup)
		}
	}, func(_, _ error) {})
}

func TestChangeToOneTableKeepsTheProgressOfTheOthers(t *testing.T) {
	t.Parallel()
	db := outboxDB(t)
	addTable(t, db, "outbox_changed")
	cfg := config(t, db.DSN, "a")
	cfg.Lease = time.Minute
	r := run(t, cfg, newEvents(), newCollector())
	db.Exec(t, `INSERT INTO outbox VALUES ('first')`)
	rows(r).want(t, "first")
	db.Exec(t, `ALTER TABLE outbox_changed RENAME position TO moved; INSERT INTO outbox_changed VALUES ('second')`)
	await(t, db, `SELECT done = 1 FROM outbox_relay WHERE outbox = 'outbox'::regclass`)
}

// slowBrokers acknowledges nothing until it is released, and then only after a few more checks.
type slowBrokers struct {
	*collector
	released atomic.Bool
	checks   atomic.Int32
}

func (b *slowBrokers) Confirmed() pglogrepl.LSN {
	if !b.released.Load() || b.checks.Add(1) < 5 {
		return 1
	}
	return b.collector.Confirmed()
}

func TestChangeToTableWaitsForEventsInFlight(t *testing.T) {
	t.Parallel()
	db := outboxDB(t)
	cfg := config(t, db.DSN, "a")
	cfg.Lease = time.Minute
	brokers := &slowBrokers{collector: newCollector()}
	r := run(t, cfg, newEvents(), brokers)
	db.Exec(t, `INSERT INTO outbox VALUES ('first')`)
	brokers.want(t, "first")
	db.Exec(t, `ALTER TABLE outbox RENAME TO retired; INSERT INTO retired VALUES ('second')`)
	brokers.released.Store(true)
	r.awaitFailure(t)
	var done int64
	if err := db.Connect(t).QueryRow(t.Context(), `SELECT done FROM outbox_relay`).Scan(&done); err != nil || done != 1 {
		t.Errorf("the stored position is %d (%v), want 1", done, err)
	}
}

func TestIdleTablesAreNotRewrittenAndStillExcludeOthers(t *testing.T) {
	t.Parallel()
	db := outboxDB(t)
	for i := range 5 {
		addTable(t, db, fmt.Sprint("outbox_", i))
	}
	r := run(t, config(t, db.DSN, "a"), newEvents(), newCollector())
	await(t, db, `SELECT count(*) FILTER (WHERE lease_until > now()) = 1 AND NOT bool_or(fresh) FROM outbox_relay`)
	db.Exec(t, `CREATE TABLE before AS SELECT outbox, version AS was FROM outbox_relay`)

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	standby, opened := newEvents(), make(chan error)
	go func() {
		_, err := polling.Open(ctx, polling.Config{Config: config(t, db.DSN, "b")}, standby)
		opened <- err
	}()
	await(t, db, `SELECT max(version - was) >= 4 FROM outbox_relay JOIN before USING (outbox)`)
	if got := pgtest.Lines(t, db, `SELECT count(*)::text FROM outbox_relay JOIN before USING (outbox) WHERE version > was`)[0]; got != "1" {
		t.Errorf("%s rows were rewritten, want 1", got)
	}
	cancel()
	if err := <-opened; err == nil || len(standby.waits) == 0 {
		t.Errorf("the standby did not wait: %v", err)
	}
	db.Exec(t, `INSERT INTO outbox_3 VALUES ('woken')`)
	rows(r).want(t, "woken")
	r.end(t, true)
}

// sequenceReads counts the queries that read several sequences.
type sequenceReads struct{ count atomic.Int64 }

func (s *sequenceReads) TraceQueryStart(ctx context.Context, _ *pgx.Conn, query pgx.TraceQueryStartData) context.Context {
	if strings.Contains(query.SQL, "pg_sequence_last_value(id)") && len(query.Args[len(query.Args)-1].([]uint32)) > 1 {
		s.count.Add(1)
	}
	return ctx
}

func (*sequenceReads) TraceQueryEnd(context.Context, *pgx.Conn, pgx.TraceQueryEndData) {}

func TestBusyTableDoesNotMultiplyTheReadsOfIdleOnes(t *testing.T) {
	t.Parallel()
	db := outboxDB(t)
	addTable(t, db, "outbox_idle")
	cfg, reads := config(t, db.DSN, "a"), new(sequenceReads)
	cfg.Pause, cfg.Lease = 500*time.Millisecond, time.Minute
	cfg.Dial = func(ctx context.Context) (*pgx.Conn, error) {
		traced, err := pgx.ParseConfig(db.DSN)
		if err != nil {
			return nil, err
		}
		traced.Tracer, traced.DefaultQueryExecMode = reads, pgx.QueryExecModeExec
		return pgx.ConnectConfig(ctx, traced)
	}
	writer := db.Connect(t)
	r := run(t, cfg, newEvents(), newCollector())
	started := time.Now()
	for i := range 40 {
		write(t, writer, fmt.Sprint(i))
		rows(r).want(t, fmt.Sprint(i))
	}
	if got, most := reads.count.Load(), 2+int64(3*time.Since(started)/cfg.Pause); got == 0 || got > most {
		t.Errorf("the idle table's sequence was read %d times, want 1 to %d", got, most)
	}
	db.Exec(t, `INSERT INTO outbox_idle VALUES ('woken')`)
	rows(r).want(t, "woken")
}

func TestPollsWithoutWALFunctions(t *testing.T) {
	t.Parallel()
	db := outboxDB(t)
	for _, function := range []string{"pg_current_wal_lsn", "pg_current_wal_insert_lsn", "pg_current_wal_flush_lsn"} {
		db.Exec(t, `ALTER FUNCTION `+function+` RENAME TO hidden_`+function)
	}
	cfg := config(t, db.DSN, "a")
	if err := check(t, cfg); err != nil {
		t.Fatal(err)
	}
	h := &locator{collector: newCollector()}
	r := run(t, cfg, newEvents(), h)
	h.source.Store(r.source)
	write(t, db.Connect(t), "1", "2")
	h.want(t, "1", "2")
	db.Exec(t, `TRUNCATE outbox RESTART IDENTITY`)
	write(t, db.Connect(t), "3")
	h.want(t, "3")
	r.end(t, true)
	if got := h.renumbered.Load(); got != 1 {
		t.Errorf("renumbered is %d after one reset", got)
	}
}

// locator is a collector that asks for each row's numbering, as exactly-once delivery does.
type locator struct {
	*collector
	source     atomic.Pointer[polling.Source]
	renumbered atomic.Uint64
}

func (l *locator) Insert(rel *schema.Relation, values []schema.Datum) error {
	l.renumbered.Store(l.source.Load().ReceiptOrigin().Renumbered)
	return l.collector.Insert(rel, values)
}

// logLines receives a logger's lines.
type logLines chan string

func (l logLines) Write(line []byte) (int, error) {
	offer(l, string(line))
	return len(line), nil
}

func (l logLines) await(t *testing.T, text string) string {
	t.Helper()
	for timeout := time.After(patience); ; {
		select {
		case line := <-l:
			if strings.Contains(line, text) {
				return line
			}
		case <-timeout:
			t.Fatalf("%q was not logged", text)
		}
	}
}

func TestWarnsAboutRowsThatCannotBePolled(t *testing.T) {
	t.Parallel()
	db := pgtest.NewDB(t)
	db.Exec(t, `CREATE TABLE orders (id text PRIMARY KEY);
		CREATE TABLE outbox (id text PRIMARY KEY, order_id text REFERENCES orders ON DELETE CASCADE); INSERT INTO outbox VALUES ('old')`)
	setUp(t, db, standard("public.outbox"))
	executeAndFlush(t, db, `INSERT INTO outbox (id, position) OVERRIDING SYSTEM VALUE VALUES ('zero', 0)`)
	cfg, log := config(t, db.DSN, "a"), make(logLines, 100)
	cfg.Log = zerolog.New(log)
	r := run(t, cfg, newEvents(), newCollector())
	log.await(t, "ON DELETE CASCADE")
	var warning struct {
		Rows  int
		Error string
	}
	if err := json.Unmarshal([]byte(log.await(t, "position below 1")), &warning); err != nil || warning.Rows != 1 {
		t.Fatalf("%+v, %v", warning, err)
	}
	before, _, _ := strings.Cut(warning.Error, "UPDATE ")
	if !strings.Contains(before, "merely updated") || !strings.Contains(before, "end on an old event") {
		t.Errorf("the statement comes without its risk: %s", warning.Error)
	}
	db.Exec(t, printed.SQL(t, warning.Error))
	rows(r).want(t, "zero")
}

func TestCheckRejectsAReadOnlyDatabase(t *testing.T) {
	t.Parallel()
	db := outboxDB(t)
	db.Exec(t, `ALTER DATABASE `+pgx.Identifier{db.Name}.Sanitize()+` SET default_transaction_read_only = on`)
	err := check(t, config(t, db.DSN, "a"))
	remedy, found := errors.AsType[*replication.Remedy](err)
	if !found {
		t.Fatalf("no remedy: %v", err)
	}
	db.Exec(t, remedy.SQL[0])
	if err := check(t, config(t, db.DSN, "a")); err != nil {
		t.Error(err)
	}
}

func TestModeOfIgnoresDroppedTables(t *testing.T) {
	t.Parallel()
	for live, dropped := range map[progress.Mode]progress.Mode{progress.Polls: progress.Streams, progress.Streams: progress.Polls} {
		db := outboxDB(t)
		addTable(t, db, "outbox_gone")
		db.Exec(t, `UPDATE outbox_relay SET mode = CASE outbox WHEN 'outbox'::regclass THEN $1 ELSE $2 END`, string(live), string(dropped))
		db.Exec(t, `DROP TABLE outbox_gone`)
		if got, err := progress.ModeOf(t.Context(), config(t, db.DSN, "a")); got != live || err != nil {
			t.Errorf("mode %q, want %q; error: %v", got, live, err)
		}
	}
}
