package replication_test

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/replication"
	"github.com/outbox-relay/outbox-relay/replication/start"
	"github.com/outbox-relay/outbox-relay/schema"
	"github.com/outbox-relay/outbox-relay/test/harness/faultproxy"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

// quiet is a Reporter that hears what every first start may tell.
type quiet struct{ start.Reporter }

func (quiet) Caution(error)                {}
func (quiet) Unchecked(pglogrepl.LSN)      {}
func (quiet) MayLead(context.Context) bool { return true }

func (quiet) SlotCreated(string, pglogrepl.LSN, int64) {}

func (quiet) WaitingForTransaction(int32, string, string, time.Duration) {}

func (quiet) WaitingForSlot(string, int32, string) {}

func (quiet) SnapshotBegins(string, pglogrepl.LSN, bool) {}

func (quiet) StandbyBehind(string, string) {}

// collector is a Handler that acknowledges everything at once.
type collector struct {
	replication.NoObserver

	silent
	rows  chan string
	mu    sync.Mutex
	at    pglogrepl.LSN
	begun bool
	each  func() error // takes the place of rows, if it is set
}

func (c *collector) Begin(replication.Begin) error { c.begun = true; return nil }

func (c *collector) Insert(_ *schema.Relation, values []schema.Datum) error {
	if c.each != nil {
		return c.each()
	}
	c.rows <- string(values[0].Bytes)
	return nil
}

func (c *collector) Commit(m replication.Commit) error {
	c.begun = false
	c.advance(m.EndLSN)
	return nil
}

func (c *collector) Keepalive(end pglogrepl.LSN) error {
	if !c.begun {
		c.advance(end)
	}
	return nil
}

func (c *collector) advance(to pglogrepl.LSN) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.at = max(c.at, to)
}

func (c *collector) Confirmed() pglogrepl.LSN {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.at
}

func config(t *testing.T, db *pgtest.DB) start.Config {
	t.Helper()
	tables, err := dbstate.ParseList("public.outbox")
	if err != nil {
		t.Fatal(err)
	}
	return start.Config{Config: replication.Config{
		Connect:         func() (*pgx.ConnConfig, error) { return pgx.ParseConfig(db.DSN) },
		ApplicationName: "relay under test", Slot: db.Name, Publication: "outbox", Tables: dbstate.Filter{IncludeTables: tables},
	}}
}

// openSession starts a stream, or a snapshot if cfg asks for one.
func openSession(t *testing.T, cfg start.Config) (*start.Session, error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	session, err := start.Open(ctx, cfg, &start.Memory{}, quiet{})
	if err == nil {
		t.Cleanup(session.Close)
	}
	return session, err
}

func open(t *testing.T, cfg start.Config) *replication.Stream {
	t.Helper()
	session, err := openSession(t, cfg)
	if err != nil {
		t.Fatal(err)
	}
	return session.Stream
}

const outboxTable = `CREATE TABLE outbox (id int PRIMARY KEY, payload text)`

// readRows runs the stream until n rows came, then stops it in good order.
func readRows(t *testing.T, stream *replication.Stream, n int) []string {
	t.Helper()
	h := &collector{rows: make(chan string, 1000), at: stream.Position().Confirmed}
	stop, cancel := context.WithCancel(t.Context())
	defer cancel()
	done := make(chan error, 1)
	go func() { done <- stream.Run(t.Context(), stop, h, h) }()
	var rows []string
	deadline := time.After(20 * time.Second)
	for len(rows) < n {
		select {
		case row := <-h.rows:
			rows = append(rows, row)
		case err := <-done:
			t.Fatalf("the stream ended after %d of %d rows: %v", len(rows), n, err)
		case <-deadline:
			t.Fatalf("%d of %d rows came", len(rows), n)
		}
	}
	cancel()
	if err := <-done; err != nil {
		t.Fatalf("stop: %v", err)
	}
	ctx, end := context.WithTimeout(t.Context(), 5*time.Second)
	defer end()
	if err := stream.Finish(ctx, h); err != nil {
		t.Fatalf("finish: %v", err)
	}
	if err := stream.Close(); err != nil {
		t.Fatalf("close: %v", err)
	}
	return rows
}

// What was confirmed by Finish is not sent again (pain A06, A12).
func TestStopRepeatsNothing(t *testing.T) {
	t.Parallel()
	db := pgtest.NewDB(t)
	db.Exec(t, outboxTable)
	for round, insert := range []string{"1", "2", "3"} {
		stream := open(t, config(t, db))
		db.Exec(t, `INSERT INTO outbox VALUES (`+insert+`)`)
		if got := readRows(t, stream, 1); got[0] != insert {
			t.Errorf("round %d: got row %s, want %s", round, got[0], insert)
		}
	}
}

// TestCatchUpConfirmsOnTheWay works off a backlog, with no keepalive in between: the position must move long before the
// end, or the WAL stays and a crash repeats everything. The handler's error ends the stream.
func TestCatchUpConfirmsOnTheWay(t *testing.T) {
	t.Parallel()
	db := pgtest.NewDB(t)
	db.Exec(t, outboxTable)
	stream, conn := open(t, config(t, db)), db.Connect(t)
	db.Exec(t, `DO $$ BEGIN FOR i IN 1..9 LOOP INSERT INTO outbox VALUES (i); COMMIT; END LOOP; END $$`)
	h := &collector{at: stream.Position().Confirmed}
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	enough, rows := errors.New("enough"), 0
	h.each = func() error {
		if rows++; rows < 5 {
			return nil
		}
		acked, told := h.Confirmed(), make(chan struct{})
		go func() {
			defer close(told)
			var at pglogrepl.LSN
			for err := error(nil); err == nil && at != acked; {
				err = conn.QueryRow(ctx, `SELECT confirmed_flush_lsn::text FROM pg_replication_slots WHERE slot_name = current_database()`).Scan(&at)
			}
		}()
		return errors.Join(stream.Wait(ctx, told, h), ctx.Err(), enough)
	}
	if err := stream.Run(t.Context(), t.Context(), h, h); !errors.Is(err, enough) || err.Error() != enough.Error() {
		t.Errorf("the stream ended with %v", err)
	}
}

func TestServerErrorKeepsItsState(t *testing.T) {
	t.Parallel()
	db := pgtest.NewDB(t)
	db.Exec(t, outboxTable)
	stream := open(t, config(t, db))
	db.Exec(t, `SELECT pg_terminate_backend(active_pid) FROM pg_replication_slots WHERE slot_name = current_database()`)
	h := &collector{rows: make(chan string, 10), at: stream.Position().Confirmed}
	err := stream.Run(t.Context(), t.Context(), h, h)
	if errclass.Reason(err) != "admin_shutdown" {
		t.Errorf("got reason %s of %v, want admin_shutdown", errclass.Reason(err), err)
	}
}

// The publication was dropped and made again while a row was written: 17 and
// earlier stop with an error, 18 only warns. Both must end the relay (pain C01, C02).
func TestPublicationHoleIsFatal(t *testing.T) {
	t.Parallel()
	db := pgtest.NewDB(t)
	db.Exec(t, outboxTable)
	stream := open(t, config(t, db))
	h := &collector{rows: make(chan string, 10), at: stream.Position().Confirmed}
	if err := stream.Close(); err != nil {
		t.Fatal(err)
	}
	db.Exec(t, `DROP PUBLICATION outbox`)
	db.Exec(t, `INSERT INTO outbox VALUES (1)`)
	db.Exec(t, `CREATE PUBLICATION outbox FOR TABLE outbox`)
	stream = open(t, config(t, db))
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	err := stream.Run(ctx, ctx, h, h)
	if errclass.Of(err) != errclass.Human || errclass.Reason(err) != "publication_missing" || !strings.Contains(err.Error(), "-snapshot.mode when_needed") {
		t.Errorf("got %v, want an end that names the way out", err)
	}
}

func TestDescribe(t *testing.T) {
	t.Parallel()
	db := pgtest.NewDB(t)
	db.Exec(t, `CREATE TYPE mood AS ENUM ('fine', 'so so')`)
	db.Exec(t, `CREATE DOMAIN amount AS numeric(10,2)`)
	db.Exec(t, `CREATE TABLE outbox (id int PRIMARY KEY, m mood DEFAULT 'fine', ms mood[], a amount, v text DEFAULT 'x', g int GENERATED ALWAYS AS (id + 1) STORED)`)
	stream := open(t, config(t, db))
	var oids [4]uint32
	conn := db.Connect(t)
	if err := conn.QueryRow(t.Context(), `SELECT 'outbox'::regclass::oid, 'mood'::regtype::oid, 'mood[]'::regtype::oid, 'amount'::regtype::oid`).Scan(&oids[0], &oids[1], &oids[2], &oids[3]); err != nil {
		t.Fatal(err)
	}
	const int4, numeric, text = 23, 1700, 25
	x, fine := "x", "'fine'::mood" // an expression where the type is not built in
	mood := &schema.TypeInfo{Name: "mood", Kind: 'e', Labels: []string{"fine", "so so"}}
	want := &schema.Relation{OID: oids[0], Columns: []schema.Column{
		{Name: "id", TypeOID: int4, Primary: true, NotNull: true},
		{Name: "m", TypeOID: oids[1], Default: &fine, Type: mood},
		{Name: "ms", TypeOID: oids[2], TypeMod: -1, Type: &schema.TypeInfo{Name: "_mood", Kind: 'b', Labels: []string{}, Elem: &schema.Column{Name: "ms", TypeOID: oids[1], TypeMod: -1, Type: mood}}},
		{Name: "a", TypeOID: oids[3], Type: &schema.TypeInfo{Name: "amount", Kind: 'd', Labels: []string{}, Base: &schema.Column{Name: "a", TypeOID: numeric, TypeMod: (10<<16 | 2) + 4}}},
		{Name: "v", TypeOID: text, Default: &x},
		{Name: "g", TypeOID: int4},
		{Name: "gone", TypeOID: int4},
	}}
	got := &schema.Relation{OID: want.OID}
	for _, c := range want.Columns {
		got.Columns = append(got.Columns, schema.Column{Name: c.Name, TypeOID: c.TypeOID, TypeMod: c.TypeMod})
	}
	h := ticking{&collector{at: stream.Position().Confirmed}, func() error { return stream.Describe(t.Context(), got) }}
	if err := stream.Run(t.Context(), t.Context(), h, h); !errors.Is(err, errTicked) {
		t.Fatal(err)
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("described (-want +got):\n%s", diff)
	}
}

// silence is short enough for a test, and long for a server on the same machine.
const silence = 400 * time.Millisecond

// proxied makes the configuration go through a proxy.
func proxied(t *testing.T, db *pgtest.DB) (start.Config, *faultproxy.Proxy) {
	t.Helper()
	proxy, dsn := faultproxy.Before(t, db.DSN)
	cfg := config(t, db)
	cfg.Connect = func() (*pgx.ConnConfig, error) { return pgx.ParseConfig(dsn) }
	cfg.Silence = silence
	return cfg, proxy
}

// run runs a stream in the background.
func run(t *testing.T, stream *replication.Stream, h consumer) <-chan error {
	t.Helper()
	done := make(chan error, 1)
	go func() { done <- stream.Run(t.Context(), context.Background(), h, h) }()
	return done
}

// wantSilent demands ErrServerSilent within a time that a human would call soon.
func wantSilent(t *testing.T, done <-chan error) {
	t.Helper()
	select {
	case err := <-done:
		if !errors.Is(err, errclass.ErrServerSilent) {
			t.Errorf("ended with %v, want %v", err, errclass.ErrServerSilent)
		}
		if errclass.Of(err) != errclass.Transient || errclass.Reason(err) != "silent" {
			t.Errorf("class %v, reason %q of %v", errclass.Of(err), errclass.Reason(err), err)
		}
	case <-time.After(30 * time.Second):
		t.Fatal("it goes on")
	}
}

// TestSilentStreamEnds is the half-open connection (pain B15): the server's side is
// gone, or everything is swallowed, and nothing says so.
func TestSilentStreamEnds(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name string
		do   func(*faultproxy.Proxy)
	}{
		{"connection forgotten", func(p *faultproxy.Proxy) { p.Forget() }},
		{"network black", func(p *faultproxy.Proxy) { p.SetBoth(faultproxy.Faults{Stall: true}) }},
		{"answers swallowed", func(p *faultproxy.Proxy) { p.Set(faultproxy.ToClient, faultproxy.Faults{Stall: true}) }},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			db := pgtest.NewDB(t)
			db.Exec(t, outboxTable)
			cfg, proxy := proxied(t, db)
			stream := open(t, cfg)
			done := run(t, stream, &collector{rows: make(chan string, 10), at: stream.Position().Confirmed})
			test.do(proxy)
			wantSilent(t, done)
		})
	}
}

// TestBusyServerIsNotGivenUp lets the server decode a big transaction of another
// table for much longer than it may be silent. Giving it up would make it begin
// again, for ever. A timeout of the server's own far away keeps it from sending
// anything meanwhile.
func TestBusyServerIsNotGivenUp(t *testing.T) { // not parallel: its limits are a thirtieth of the real ones
	db := pgtest.NewDB(t)
	db.Exec(t, outboxTable)
	db.Exec(t, `CREATE TABLE other (n int)`)
	db.Exec(t, `ALTER DATABASE `+pgx.Identifier{db.Name}.Sanitize()+` SET wal_sender_timeout = '1h'`)
	cfg, _ := proxied(t, db)
	cfg.Silence = 300 * time.Millisecond
	stream := open(t, cfg)
	db.Exec(t, `INSERT INTO other SELECT generate_series(1, 700000)`)
	db.Exec(t, `INSERT INTO outbox VALUES (1)`)
	h := &collector{rows: make(chan string, 10), at: stream.Position().Confirmed}
	quiet := make(chan time.Duration, 1)
	watched, stop := context.WithCancel(t.Context())
	go func() { quiet <- longestSilence(watched, stream) }()
	done := run(t, stream, h)
	select {
	case <-h.rows:
	case err := <-done:
		t.Errorf("the stream ended: %v", err)
	case <-time.After(time.Minute):
		t.Error("the row behind the big transaction has not come")
	}
	stop()
	if longest := <-quiet; longest < 2*cfg.Silence {
		t.Skipf("the server was silent for %v only: this machine is too fast for the test", longest)
	}
}

// longestSilence watches until ctx ends.
func longestSilence(ctx context.Context, stream *replication.Stream) (longest time.Duration) {
	ticker := time.NewTicker(10 * time.Millisecond)
	defer ticker.Stop()
	for {
		longest = max(longest, time.Since(stream.LastReceived()))
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return longest
		}
	}
}

// consumer is all that a Stream talks to.
type consumer interface {
	replication.Handler
	replication.Observer
}

// ticking calls a function at the first tick, which ends the stream.
type ticking struct {
	*collector
	do func() error
}

var errTicked = errors.New("the first tick is over")

func (h ticking) Tick() error {
	if err := h.do(); err != nil {
		return err
	}
	return errTicked
}
