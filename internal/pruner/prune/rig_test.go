package prune_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/rs/zerolog"
	"go.uber.org/goleak"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/internal/pruner/catalog"
	"github.com/outbox-relay/outbox-relay/internal/pruner/prune"
	"github.com/outbox-relay/outbox-relay/replication"
	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

// stateDDL is the part of the set-up that is not about the role.
const stateDDL = `CREATE TABLE outbox_pruner (name text PRIMARY KEY, state jsonb NOT NULL, updated_at timestamptz NOT NULL DEFAULT now())`

const tableDDL = `CREATE TABLE outbox (id bigint PRIMARY KEY, created_at timestamptz NOT NULL DEFAULT clock_timestamp(), payload text)`

// rig is a database with an outbox, and a reader that takes rows from its slots as a relay does, over SQL.
type rig struct {
	t    testing.TB
	db   *pgtest.DB
	conn *pgx.Conn
	slot string
	log  *buffer

	senders walsenders // nil if slots are read by SQL
}

// buffer is a log that several goroutines may write to.
type buffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (b *buffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.b.Write(p)
}

func (b *buffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.b.String()
}

func newRig(t testing.TB, ddl string) *rig { return rigOn(t, pgtest.NewDB(t), ddl) }

// rigOn streams its slots on PostgreSQL 14, where a slot has no stamp to recognize it by.
func rigOn(t testing.TB, db *pgtest.DB, ddl string) *rig {
	t.Helper()
	r := anyRig(t, db, ddl)
	if db.Server.Major() < 15 {
		r.streamSlots(t)
	}
	return r
}

// streamSlots makes the rig stream its slots instead of reading them by SQL.
func (r *rig) streamSlots(t testing.TB) {
	r.senders = walsenders{}
	t.Cleanup(r.senders.close)
}

// anyRig always reads its slots by SQL.
func anyRig(t testing.TB, db *pgtest.DB, ddl string) *rig {
	t.Helper()
	r := &rig{t: t, db: db, conn: db.Connect(t), slot: "prune_" + db.Name[5:], log: &buffer{}}
	r.exec(ddl)
	r.exec(stateDDL)
	r.exec(`CREATE PUBLICATION pub FOR TABLE outbox WITH (publish = 'insert', publish_via_partition_root = true)`)
	return r
}

// started makes a rig whose pruner has seen the slot, so that everything later can be proven.
func started(t *testing.T, db *pgtest.DB, ddl string, change ...func(*prune.Config)) *rig {
	t.Helper()
	r := rigOn(t, db, ddl)
	r.createSlot(r.slot)
	r.mustPass(change...)
	return r
}

// alone is a database on a server of its own, for tests that leave a transaction open: it holds back every database.
func alone(t *testing.T) *pgtest.DB { return pgtest.CreateDB(t, pgtest.New(t, pgserver.Config{})) }

// ctx ends a call that hangs. A pass over 100 tables can take more than a minute with the race detector on a busy machine.
func (r *rig) ctx() context.Context {
	ctx, cancel := context.WithTimeout(r.t.Context(), 4*time.Minute)
	r.t.Cleanup(cancel)
	return ctx
}

func (r *rig) exec(sql string, args ...any) {
	r.t.Helper()
	r.releaseSlots(sql)
	if _, err := r.conn.Exec(r.ctx(), sql, args...); err != nil { // several statements go without arguments only
		r.t.Fatalf("%s: %v", sql, err)
	}
}

// one asks for a single value.
func one[T any](r *rig, sql string, args ...any) (v T) {
	r.t.Helper()
	if err := r.conn.QueryRow(r.ctx(), sql, args...).Scan(&v); err != nil {
		r.t.Fatalf("%s: %v", sql, err)
	}
	return v
}

func (r *rig) createSlot(name string) {
	r.t.Helper()
	r.exec(`SELECT pg_create_logical_replication_slot($1, 'pgoutput')`, name)
}

func (r *rig) dropSlot(name string) {
	r.t.Helper()
	r.exec(`SELECT pg_drop_replication_slot($1)`, name)
}

// relay takes up to some changes from a slot (all if it is 0), confirms them, and returns the ids of the rows that were inserted
// into the table, which it knows by its name.
func (r *rig) relay(slot string, changes int) []int64 {
	r.t.Helper()
	if sender := r.senders[slot]; sender != nil {
		r.confirmAll(sender)
		return nil
	}
	var limit *int
	if changes > 0 {
		limit = &changes
	}
	rows, err := r.conn.Query(r.ctx(), `SELECT data FROM pg_logical_slot_get_binary_changes($1, NULL, $2, 'proto_version', '1', 'publication_names', 'pub')`, slot, limit)
	if err != nil {
		r.t.Fatalf("read slot: %v", err)
	}
	var ids []int64
	var data []byte
	wanted := map[uint32]bool{} // relations by OID
	if _, err := pgx.ForEachRow(rows, []any{&data}, func() error {
		if data[0] == 'R' { // R oid schema name
			wanted[binary.BigEndian.Uint32(data[1:])] = bytes.HasPrefix(data[5:], []byte("public\x00outbox\x00"))
		}
		if data[0] == 'I' && wanted[binary.BigEndian.Uint32(data[1:])] { // I oid 'N' columns, then 't' length text of the first
			size := binary.BigEndian.Uint32(data[9:13])
			var id int64
			_, err := fmt.Sscan(string(data[13:13+size]), &id)
			ids = append(ids, id)
			return err
		}
		return nil
	}); err != nil {
		r.t.Fatalf("read slot %s: %v", slot, err)
	}
	return ids
}

// config is that of a pruner for the rig: rows go as soon as they are relayed.
func (r *rig) config(change ...func(*prune.Config)) prune.Config {
	c := prune.Config{
		Connect:    r.dial("postgres"),
		Tables:     []dbstate.Name{{Schema: "public", Table: "outbox"}},
		Slots:      []prune.Slot{{Name: r.slot, Publication: "pub"}},
		Progress:   catalog.Progress{Table: dbstate.Name{Schema: "public", Table: "outbox_relay"}, Column: "position"},
		State:      dbstate.Name{Schema: "public", Table: "outbox_pruner"},
		BatchPages: 64, ConfirmTimeout: 30 * time.Second, Interval: time.Second, Once: true,
		Metrics: prune.NewMetrics(prometheus.NewRegistry()), Log: zerolog.New(r.log), Out: os.Stderr,
	}
	for _, f := range change {
		f(&c)
	}
	return c
}

// dial connects as the pruner does.
func (r *rig) dial(role string) func(context.Context) (*pgx.Conn, error) {
	dial := replication.Config{ApplicationName: "pruner", Connect: func() (*pgx.ConnConfig, error) {
		config, err := pgx.ParseConfig(r.db.DSN)
		if err == nil {
			config.User = role
		}
		return config, err
	}}
	return dial.Dial
}

// impatient does not wait for the slots.
func impatient(c *prune.Config) { c.ConfirmTimeout = 0 }

// pass makes one pass.
func (r *rig) pass(change ...func(*prune.Config)) error {
	r.t.Helper()
	r.settle()
	return prune.New(r.config(change...)).Run(r.ctx())
}

// mustPass makes one pass that must succeed, while the reader of the slot follows it.
func (r *rig) mustPass(change ...func(*prune.Config)) {
	r.t.Helper()
	stop := r.follow()
	defer stop()
	if err := r.pass(change...); err != nil {
		r.t.Fatalf("pass: %v\n%s", err, r.log)
	}
}

// follow confirms everything that is written, on a connection of its own, until the returned function is called.
func (r *rig) follow(slots ...string) (stop func()) {
	r.t.Helper()
	if slots == nil {
		slots = []string{r.slot}
	}
	for _, slot := range slots {
		r.stream(slot)
	}
	ctx, cancel := context.WithCancel(r.ctx())
	conn := r.db.Connect(r.t)
	var done sync.WaitGroup
	done.Go(func() {
		reader := &rig{t: r.t, conn: conn, senders: r.senders}
		for ctx.Err() == nil {
			for _, s := range slots {
				reader.relay(s, 0)
			}
			select {
			case <-ctx.Done():
			case <-time.After(10 * time.Millisecond):
			}
		}
	})
	return func() { cancel(); done.Wait() }
}

// insert commits rows with these ids.
func (r *rig) insert(ids ...int64) {
	r.t.Helper()
	r.exec(`INSERT INTO outbox (id, payload) SELECT unnest($1::bigint[]), 'x'`, ids)
}

// ids are those of the rows that are there.
func (r *rig) ids() string {
	r.t.Helper()
	return one[string](r, `SELECT coalesce(string_agg(id::text, ' ' ORDER BY id), '') FROM outbox`)
}

// want compares the rows that are there.
func (r *rig) want(ids string) {
	r.t.Helper()
	if got := r.ids(); got != ids {
		r.t.Errorf("rows %q are left, want %q\n%s", got, ids, r.log)
	}
}

// refused checks that a pass fails with words in its error, of a class, and deletes nothing.
func (r *rig) refused(err error, class errclass.Class, words ...string) {
	r.t.Helper()
	if err == nil {
		r.t.Fatalf("no error, want one with %q\n%s", words, r.log)
	}
	for _, w := range words {
		if !strings.Contains(err.Error(), w) {
			r.t.Errorf("error %q lacks %q", err, w)
		}
	}
	if got := errclass.Of(err); got != class {
		r.t.Errorf("error %q has class %d, want %d", err, got, class)
	}
}

func TestMain(m *testing.M) { goleak.VerifyTestMain(pgtest.WithShared(m)) }

// until waits until a query says true.
func (r *rig) until(sql string, args ...any) {
	r.t.Helper()
	ctx := r.ctx()
	for !one[bool](r, sql, args...) {
		select {
		case <-ctx.Done():
			r.t.Fatalf("never true: %s\n%s", sql, r.log)
		case <-time.After(5 * time.Millisecond):
		}
	}
}

// refusedLate makes a pass while no reader confirms anything.
func (r *rig) refusedLate() {
	r.t.Helper()
	r.refused(r.pass(impatient), errclass.Transient, "has not confirmed")
}

// role makes a role that may prune and nothing else, and returns its name and the change by which the pruner is it.
func (r *rig) role() (name string, change func(*prune.Config)) {
	r.t.Helper()
	name = "role_" + r.db.Name[5:]
	r.exec(`CREATE ROLE ` + name + ` LOGIN IN ROLE pg_read_all_stats; GRANT SELECT, DELETE ON outbox TO ` + name + `; GRANT SELECT, INSERT, UPDATE ON outbox_pruner TO ` + name)
	return name, func(c *prune.Config) { c.Connect = r.dial(name) }
}

// settle waits until every transaction that is older than now has ended, those of the server's other databases too: rows
// from before it are not told from running ones.
func (r *rig) settle() {
	r.t.Helper()
	fresh := one[string](r, `SELECT pg_current_xact_id()::text`)
	r.until(`SELECT pg_snapshot_xmin(pg_current_snapshot()) > $1::text::xid8`, fresh)
}
