package polling_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/replication"
	"github.com/outbox-relay/outbox-relay/replication/polling"
	"github.com/outbox-relay/outbox-relay/schema"
	"github.com/outbox-relay/outbox-relay/test/harness/judge"
	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/pooler"
)

// faultTime is how long the faults go on.
const faultTime = 20 * time.Second

// TestFaults lets two relays poll through PgBouncer while writers commit late, roll back,
// prepare, and do not wait for the disk; relays are killed and frozen beyond their lease,
// the server is killed, and the broker goes away. What the table holds in the end must
// have arrived, each key's events in their order, and nothing else.
func TestFaults(t *testing.T) {
	t.Parallel()
	server := pgtest.New(t, pgserver.Config{Settings: map[string]string{"max_prepared_transactions": "50", "fsync": "on", "wal_writer_delay": "1s"}})
	db := pgtest.CreateDB(t, server)
	db.Exec(t, `CREATE TABLE aggregate (id text PRIMARY KEY, seq bigint NOT NULL); INSERT INTO aggregate SELECT n, 0 FROM generate_series(1, 20) n;
		CREATE TABLE outbox (id text PRIMARY KEY, aggregateid text, seq bigint)`)
	setUp(t, db, standard("public.outbox"))
	dsn := pooler.Start(t, server)(db.Name)

	work, stopWork := context.WithTimeout(t.Context(), faultTime)
	defer stopWork()
	var writers, relays sync.WaitGroup
	for n := range 4 {
		writers.Go(func() { writeOn(work, db.DSN, n) })
	}
	relaying, stopRelays := context.WithCancel(t.Context())
	broker := new(broker)
	pair := []*relay{{broker: broker}, {broker: broker}}
	for n, r := range pair {
		relays.Go(func() { r.run(relaying, config(t, dsn, "relay "+strconv.Itoa(n))) })
	}
	inflict(t, work, server, broker, pair)
	writers.Wait()
	committed := decide(t, db)
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	var report judge.Report
	for tick := time.Tick(50 * time.Millisecond); ctx.Err() == nil; <-tick {
		if report = judge.Judge(committed, broker.all()); len(report.Missing) == 0 {
			break
		}
	}
	stopRelays()
	relays.Wait()
	t.Log(report)
	if err := report.AtLeastOnce(); err != nil {
		t.Error("not as committed, or not in order")
	}
}

// inflict brings one fault after the other until ctx is done.
func inflict(t *testing.T, ctx context.Context, server *pgserver.Server, b *broker, pair []*relay) {
	t.Helper()
	faults := []func(){
		func() { pair[rand.N(2)].kill() },
		func() { pair[rand.N(2)].freeze(ctx, 1500*time.Millisecond) },
		func() { b.away(ctx, 1500*time.Millisecond) },
		func() {
			if err := errors.Join(server.Kill(), server.Start(t.Context())); err != nil {
				t.Error(err)
			}
		},
	}
	for n := 0; ctx.Err() == nil; n++ {
		faults[n%len(faults)]()
		sleep(ctx, rand.N(time.Second))
	}
}

func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}

// decide commits the prepared transactions that are left, and returns what the table holds.
func decide(t *testing.T, db *pgtest.DB) []judge.Committed {
	t.Helper()
	conn := db.Connect(t)
	rows, err := conn.Query(t.Context(), `SELECT gid FROM pg_prepared_xacts WHERE database = current_database()`)
	if err != nil {
		t.Fatal(err)
	}
	names, err := pgx.CollectRows(rows, pgx.RowTo[string])
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		db.Exec(t, `COMMIT PREPARED '`+name+`'`)
	}
	rows, err = conn.Query(t.Context(), `SELECT id, aggregateid, seq FROM outbox`)
	if err != nil {
		t.Fatal(err)
	}
	committed, err := pgx.CollectRows(rows, func(row pgx.CollectableRow) (c judge.Committed, err error) {
		return c, row.Scan(&c.ID, &c.Key, &c.Seq)
	})
	if err != nil {
		t.Fatal(err)
	}
	return committed
}

// writeOn writes as an application that locks the aggregate before it changes it.
func writeOn(ctx context.Context, dsn string, writer int) {
	for n := 0; ctx.Err() == nil; {
		conn, err := pgx.Connect(ctx, dsn)
		if err != nil {
			sleep(ctx, 20*time.Millisecond)
			continue
		}
		for ; err == nil && ctx.Err() == nil; n++ {
			err = change(ctx, conn, fmt.Sprintf("%d-%d", writer, n))
		}
		conn.Close(context.WithoutCancel(ctx)) //nolint:errcheck // the server may be gone
	}
}

// change is one transaction with two events, which may take long, be prepared or rolled back.
func change(ctx context.Context, conn *pgx.Conn, id string) error {
	key, chance := strconv.Itoa(1+rand.N(20)), rand.N(100)
	end := "COMMIT"
	switch {
	case chance < 10:
		end = "ROLLBACK"
	case chance < 15:
		end = "PREPARE TRANSACTION '" + id + "'"
	}
	durable := []string{"on", "off"}[rand.N(2)]
	if _, err := conn.Exec(ctx, `BEGIN; SET LOCAL synchronous_commit = `+durable+`; UPDATE aggregate SET seq = seq + 2 WHERE id = '`+key+`';
		INSERT INTO outbox SELECT '`+id+`a', id, seq - 1 FROM aggregate WHERE id = '`+key+`';
		SAVEPOINT s; INSERT INTO outbox SELECT '`+id+`x', id, 0 FROM aggregate WHERE id = '`+key+`'; ROLLBACK TO s;
		INSERT INTO outbox SELECT '`+id+`b', id, seq FROM aggregate WHERE id = '`+key+`'`); err != nil {
		return err
	}
	if chance%10 == 0 {
		sleep(ctx, rand.N(time.Second))
	}
	if _, err := conn.Exec(ctx, end); err != nil {
		return err
	}
	if chance >= 10 && chance < 15 {
		sleep(ctx, rand.N(300*time.Millisecond))
		_, err := conn.Exec(ctx, "COMMIT PREPARED '"+id+"'")
		return err
	}
	return nil
}

// broker is a topic with one partition.
type broker struct {
	mu      sync.Mutex
	records []judge.Record
	back    time.Time
}

func (b *broker) away(ctx context.Context, d time.Duration) {
	b.mu.Lock()
	b.back = time.Now().Add(d)
	b.mu.Unlock()
	sleep(ctx, d)
}

// append takes a record unless the broker is away.
func (b *broker) append(r judge.Record) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if time.Now().Before(b.back) {
		return false
	}
	r.Offset = int64(len(b.records))
	b.records = append(b.records, r)
	return true
}

func (b *broker) all() []judge.Record {
	b.mu.Lock()
	defer b.mu.Unlock()
	return append([]judge.Record(nil), b.records...)
}

// relay is a process that can be killed and frozen.
type relay struct {
	broker *broker
	frozen sync.RWMutex // held while nothing of it runs

	mu  sync.Mutex
	end context.CancelFunc
}

func (r *relay) kill() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.end != nil {
		r.end()
	}
}

func (r *relay) freeze(ctx context.Context, d time.Duration) {
	r.frozen.Lock()
	defer r.frozen.Unlock()
	sleep(ctx, d)
}

// run relays until ctx is done, beginning again after each loss.
func (r *relay) run(ctx context.Context, cfg progress.Config) {
	for ctx.Err() == nil {
		session, end := context.WithCancel(ctx)
		r.mu.Lock()
		r.end = end
		r.mu.Unlock()
		r.session(session, cfg)
		end()
		sleep(ctx, 20*time.Millisecond)
	}
}

func (r *relay) session(ctx context.Context, cfg progress.Config) {
	source, err := polling.Open(ctx, polling.Config{Config: cfg}, newEvents())
	if err != nil {
		return
	}
	defer source.Close()
	h := &sender{relay: r, leads: source.Leads}
	h.wait = func(until <-chan struct{}) error { return source.Wait(ctx, until, h) }
	source.Run(ctx, ctx, h) //nolint:errcheck // it begins again whatever it was
}

// sender is a Handler that sends each event at once, and counts it as acknowledged a tick later.
type sender struct {
	collector // for what does not happen
	relay     *relay
	leads     func() bool
	wait      func(until <-chan struct{}) error

	sent, confirmed pglogrepl.LSN
}

func (h *sender) Relation(*schema.Relation) (bool, error) { return true, nil }

func (h *sender) Insert(_ *schema.Relation, values []schema.Datum) error {
	record := judge.Record{ID: string(values[0].Bytes), Key: string(values[1].Bytes)}
	for !h.send(record) {
		again := make(chan struct{})
		time.AfterFunc(300*time.Millisecond, func() { close(again) }) // time enough for the lease to be renewed, or found to be lost
		if err := h.wait(again); err != nil {
			return err
		}
	}
	return nil
}

func (h *sender) send(record judge.Record) bool {
	h.relay.frozen.RLock()
	defer h.relay.frozen.RUnlock()
	return h.leads() && h.relay.broker.append(record)
}

func (h *sender) Commit(c replication.Commit) error { return h.Keepalive(c.EndLSN) }

func (h *sender) Keepalive(end pglogrepl.LSN) error {
	h.sent = end
	return nil
}

func (h *sender) Tick() error {
	h.confirmed = h.sent
	return nil
}

// Confirmed is asked before anything else that the reader does, so it is where a frozen
// one stands.
func (h *sender) Confirmed() pglogrepl.LSN {
	h.relay.frozen.RLock()
	defer h.relay.frozen.RUnlock()
	return max(h.confirmed, 1)
}
