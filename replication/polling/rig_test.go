package polling_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/internal/progress/eligibility"
	"github.com/outbox-relay/outbox-relay/replication"
	"github.com/outbox-relay/outbox-relay/replication/polling"
	"github.com/outbox-relay/outbox-relay/schema"
)

// patience bounds the wait for anything that must happen, on a machine that is busy.
const patience = time.Minute

// config reads public.outbox over connections to dsn.
func config(t testing.TB, dsn, owner string) progress.Config {
	t.Helper()
	list, err := dbstate.ParseList("public.outbox.*")
	if err != nil {
		t.Fatal(err)
	}
	return progress.Config{
		Dial: func(ctx context.Context) (*pgx.Conn, error) {
			config, err := pgx.ParseConfig(dsn)
			if err != nil {
				return nil, err
			}
			config.DefaultQueryExecMode = pgx.QueryExecModeExec
			return pgx.ConnectConfig(ctx, config)
		},
		Name: "relay", Owner: owner, Tables: &dbstate.Filter{IncludeTables: list}, Progress: progress.DefaultProgress, Position: progress.DefaultPosition, Lease: time.Second, Pause: 50 * time.Millisecond,
	}
}

// events is a Reporter that remembers.
type events struct {
	waits    chan string
	taken    chan string
	vanished chan int64
}

func newEvents() *events {
	return &events{make(chan string, 1000), make(chan string, 1000), make(chan int64, 1000)}
}

func (e *events) WaitingForLease(owner string, _ time.Duration) { offer(e.waits, owner) }
func (e *events) TookOver(owner string)                         { offer(e.taken, owner) }
func (e *events) Vanished(_ string, numbers int64)              { offer(e.vanished, numbers) }
func (e *events) NumberedAnew(string, int64)                    {}
func (e *events) WaitingToLeave(int)                            {}
func (e *events) SnapshotBegins(string)                         {}
func (e *events) MayLead(context.Context) bool                  { return true }
func (e *events) Advise(err error) error                        { return err }

func offer[T any](ch chan T, v T) {
	select {
	case ch <- v:
	default:
	}
}

// collector is a Handler that keeps the first column of each row, and acknowledges what
// it is told to: everything at once unless held.
type collector struct {
	rows    chan string
	held    bool
	repeats bool // positions may come again, as in keepalives

	mu       sync.Mutex
	at       pglogrepl.LSN // received
	acked    pglogrepl.LSN
	relation *schema.Relation
	ticks    int
}

func newCollector() *collector { return &collector{rows: make(chan string, 100_000)} }

func (c *collector) Begin(replication.Begin) error { return nil }

func (c *collector) Relation(rel *schema.Relation) (bool, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.relation = rel
	return true, nil
}

func (c *collector) Insert(_ *schema.Relation, values []schema.Datum) error {
	c.rows <- string(values[0].Bytes)
	return nil
}

func (c *collector) Update(*schema.Relation, []schema.Datum, bool, []schema.Datum) error {
	return errors.New("a poller sees no updates")
}

func (c *collector) Other(*schema.Relation, replication.Op) error {
	return errors.New("a poller sees only rows")
}
func (c *collector) Message(replication.Message) error { return errors.New("a poller sees only rows") }

func (c *collector) Commit(m replication.Commit) error { return c.receive(m.EndLSN) }

func (c *collector) Keepalive(end pglogrepl.LSN) error { return c.receive(end) }

func (c *collector) receive(to pglogrepl.LSN) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if to <= c.at && !c.repeats {
		return fmt.Errorf("position %d after %d", to, c.at)
	}
	c.at = max(c.at, to)
	if !c.held {
		c.acked = c.at
	}
	return nil
}

func (c *collector) Flush() {}

func (c *collector) Tick() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.ticks++
	return nil
}

func (c *collector) Confirmed() pglogrepl.LSN {
	c.mu.Lock()
	defer c.mu.Unlock()
	return max(c.acked, 1)
}

// want waits for rows, in this order and with none between.
func (c *collector) want(t *testing.T, ids ...string) {
	t.Helper()
	for _, id := range ids {
		select {
		case got := <-c.rows:
			if got != id {
				t.Fatalf("got row %s, want %s", got, id)
			}
		case <-time.After(patience):
			t.Fatalf("row %s has not come", id)
		}
	}
}

// running is a Source that runs beside the test.
type running struct {
	source *polling.Source
	h      replication.Handler
	stop   context.CancelFunc
	done   chan struct{}
	err    error // after done
}

// rows is the collector of a Source that has one.
func rows(r *running) *collector { return r.h.(*collector) }

// run opens a Source and runs it until stop.
func run(t *testing.T, cfg progress.Config, report polling.Reporter, h replication.Handler) *running {
	t.Helper()
	return runWith(t, polling.Config{Config: cfg}, report, h)
}

func runWith(t *testing.T, cfg polling.Config, report polling.Reporter, h replication.Handler) *running {
	t.Helper()
	source, err := polling.Open(t.Context(), cfg, report)
	if err != nil {
		t.Fatal(err)
	}
	stop, cancel := context.WithCancel(t.Context())
	r := &running{source: source, h: h, stop: cancel, done: make(chan struct{})}
	go func() {
		defer close(r.done)
		r.err = source.Run(t.Context(), stop, h)
	}()
	t.Cleanup(func() {
		cancel()
		<-r.done
		if t.Failed() {
			t.Logf("Run returned: %v", r.err)
		}
		source.Close() //nolint:errcheck // the test may have ended it
	})
	return r
}

// end stops it; in good order it notes its progress and gives the lease back.
func (r *running) end(t *testing.T, order bool) {
	t.Helper()
	r.stop()
	if <-r.done; r.err != nil {
		t.Errorf("run: %v", r.err)
	}
	if order {
		if err := r.source.Finish(t.Context(), r.h); err != nil {
			t.Errorf("finish: %v", err)
		}
	}
	if err := r.source.Close(); err != nil {
		t.Errorf("close: %v", err)
	}
}

// awaitFailure waits until Run returns an error.
func (r *running) awaitFailure(t *testing.T) {
	t.Helper()
	select {
	case <-r.done:
	case <-time.After(patience):
	}
	r.stop()
	if <-r.done; r.err == nil {
		t.Fatal("the relay continues")
	}
}

// check returns everything that would keep a relay from polling its tables.
func check(t *testing.T, cfg progress.Config) error {
	t.Helper()
	return pgsession.WithConn(t.Context(), cfg.Dial, pgsession.NoTimeout, func(ctx context.Context, conn *pgx.Conn) error {
		found, err := eligibility.Outboxes(ctx, conn, &cfg)
		if err != nil || found.Problems != nil {
			return cmp.Or(err, found.Problems)
		}
		return progress.StoreOf(&cfg).CheckHalted(ctx, conn, true)
	})
}
