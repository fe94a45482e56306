package prune_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/internal/pruner/prune"
	"github.com/outbox-relay/outbox-relay/replication"
	"github.com/outbox-relay/outbox-relay/test/harness/faultproxy"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

const inboxDDL = tableDDL + `; CREATE TABLE inbox (processed_at timestamptz DEFAULT '2000-01-01')`

// onlyInbox needs no relay, and takes the same lock as a pass over an outbox.
func onlyInbox(c *prune.Config) {
	c.Tables, c.Slots = nil, nil
	c.Inbox = prune.Inbox{Tables: []dbstate.Name{{Schema: "public", Table: "inbox"}}, Column: "processed_at"}
}

// stallAfter stalls a proxy once it is armed, and statements with the texts have been answered in their order.
type stallAfter struct {
	proxy   *faultproxy.Proxy
	armed   atomic.Bool
	stalled chan struct{}

	mu    sync.Mutex
	texts []string
	sql   string
}

func (s *stallAfter) TraceQueryStart(ctx context.Context, _ *pgx.Conn, data pgx.TraceQueryStartData) context.Context {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.sql = data.SQL
	return ctx
}

func (s *stallAfter) TraceQueryEnd(context.Context, *pgx.Conn, pgx.TraceQueryEndData) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.armed.Load() || len(s.texts) == 0 || !strings.Contains(s.sql, s.texts[0]) {
		return
	}
	if s.texts = s.texts[1:]; len(s.texts) == 0 {
		s.proxy.SetBoth(faultproxy.Faults{Stall: true})
		close(s.stalled)
	}
}

// stalling returns the change by which a pruner connects through a proxy that stalls.
func (r *rig) stalling(t *testing.T, texts ...string) (*stallAfter, func(*prune.Config)) {
	proxy, dsn := faultproxy.Before(t, r.db.DSN)
	stall := &stallAfter{proxy: proxy, texts: texts, stalled: make(chan struct{})}
	dial := replication.Config{ApplicationName: "stalled pruner", Connect: func() (*pgx.ConnConfig, error) {
		config, err := pgx.ParseConfig(dsn)
		if err == nil {
			config.Tracer = stall
		}
		return config, err
	}}
	return stall, func(c *prune.Config) { c.Connect = dial.Dial }
}

// daemon runs a pruner until the test ends.
func (r *rig) daemon(t *testing.T, change ...func(*prune.Config)) *prune.Pruner {
	config := r.config(change...)
	config.Once, config.Interval = false, 50*time.Millisecond
	pruner := prune.New(config)
	done := make(chan error, 1)
	go func() { done <- pruner.Run(t.Context()) }()
	t.Cleanup(func() {
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	return pruner
}

func awaitReady(t *testing.T, pruner *prune.Pruner) {
	t.Helper()
	wait.Until(t, time.Minute, "the pruner is ready", func(context.Context) error { return pruner.Ready() })
}

func TestStalledPrunerIsNotReadyAndGivesWay(t *testing.T) {
	t.Parallel()
	r := newRig(t, inboxDDL)
	stall, throughProxy := r.stalling(t, "pg_advisory_lock", "commit") // then only the session holds the lock
	stalled := r.daemon(t, onlyInbox, throughProxy)
	awaitReady(t, stalled)
	stall.armed.Store(true)
	<-stall.stalled
	defer stall.proxy.Heal()
	r.exec(`INSERT INTO inbox DEFAULT VALUES`)

	r.daemon(t, onlyInbox)
	r.until(`SELECT NOT EXISTS (SELECT FROM inbox) FROM pg_sleep(0.2)`)
	wait.Until(t, time.Minute, "the pruner names the server", func(context.Context) error {
		if err := stalled.Ready(); err == nil || !strings.Contains(err.Error(), "lost the connection to PostgreSQL at "+stall.proxy.Addr()) {
			return fmt.Errorf("its error is %v", err)
		}
		return nil
	})
	stall.proxy.Heal()
	awaitReady(t, stalled)
}

func TestWaitingPrunerNamesTheHolderOfItsLock(t *testing.T) {
	t.Parallel()
	r := newRig(t, inboxDDL)
	r.exec(`SET application_name = holder; SELECT pg_advisory_lock((x'6f627072'::int8 << 32) | 'inbox'::regclass::oid::int8)`)
	r.daemon(t, onlyInbox)
	wait.Until(t, time.Minute, "the pruner names the holder", func(context.Context) error {
		if log := r.log.String(); !strings.Contains(log, `application \"holder\"`) {
			return errors.New(log)
		}
		return nil
	})
}

func TestPrunerThatStallsInDDLBlocksNoWriter(t *testing.T) {
	t.Parallel()
	r := rigOn(t, alone(t), `CREATE TABLE outbox (id bigint, created_at timestamptz NOT NULL DEFAULT now(), payload text) PARTITION BY RANGE (created_at);
		CREATE TABLE current PARTITION OF outbox FOR VALUES FROM (current_date - 1) TO (current_date + 2)`)
	stall, throughProxy := r.stalling(t, "CREATE TABLE")
	stall.armed.Store(true)
	r.daemon(t, throughProxy, func(c *prune.Config) { c.Ahead = 1 })
	<-stall.stalled
	defer stall.proxy.Heal()
	r.insert(1)
	r.want("1")
	if one[int](r, `SELECT count(*) FROM pg_inherits WHERE inhparent = 'outbox'::regclass`) != 1 {
		t.Error("the stalled transaction has committed")
	}
}

func TestLongPauseReleasesTheLock(t *testing.T) {
	t.Parallel()
	r := newRig(t, inboxDDL+`; INSERT INTO inbox SELECT FROM generate_series(1, 3)`)
	r.daemon(t, onlyInbox, func(c *prune.Config) { c.Pause, c.BatchSize = time.Hour, 1 })
	r.until(`SELECT count(*) = 2 AND NOT EXISTS (SELECT FROM pg_locks WHERE locktype = 'advisory' AND objid = 'inbox'::regclass) FROM inbox`)
	if err := prune.New(r.config(onlyInbox)).Run(r.ctx()); err != nil || one[int](r, `SELECT count(*) FROM inbox`) != 0 {
		t.Errorf("the second pruner has left rows: %v", err)
	}
}

func TestLockTimeoutNamesTheBackend(t *testing.T) {
	t.Parallel()
	r := rigOn(t, alone(t), inboxDDL+`; INSERT INTO inbox DEFAULT VALUES`)
	holder := r.db.Connect(t)
	for _, lock := range []string{`SELECT FROM inbox FOR UPDATE`, `LOCK TABLE inbox`} {
		_, lockErr := holder.Exec(r.ctx(), `BEGIN; `+lock)
		err := prune.New(r.config(onlyInbox)).Run(r.ctx())
		r.refused(err, errclass.Transient, fmt.Sprintf("blocked by backend %d ", holder.PgConn().PID()))
		if _, err := holder.Exec(r.ctx(), `ROLLBACK`); errors.Join(lockErr, err) != nil {
			t.Fatal(lockErr, err)
		}
	}
}
