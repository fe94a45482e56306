package pgsession_test

import (
	"context"
	"errors"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/test/harness/faultproxy"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/pooler"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// The clients freeze together, so that the test waits for the limits only once.
func TestFrozenClientBlocksNoWriter(t *testing.T) {
	t.Parallel()
	db := pgtest.NewDB(t)
	db.Exec(t, `ALTER DATABASE `+db.Name+` SET idle_in_transaction_session_timeout = '1h'`)
	pooled := pooler.Start(t, db.Server)(db.Name)
	var tables []string
	freeze := func(table, dsn string) *pgx.Conn {
		tables = append(tables, table)
		db.Exec(t, `CREATE TABLE `+table+` ()`)
		conn := connect(t, dsn, table)
		begin(t, conn, pgsession.Tx{}, `LOCK TABLE `+table)
		return conn
	}
	freeze("idle", db.DSN)
	freeze("idle_behind_pooler", pooled)
	if runtime.GOOS == "linux" {
		stopReading(t, freeze("in_result", db.DSN))
		stopReading(t, freeze("in_result_behind_pooler", pooled))
	}
	writer := db.Connect(t)
	for _, table := range tables {
		if _, err := writer.Exec(wait.Context(t, timeout), `INSERT INTO `+table+` DEFAULT VALUES`); err != nil {
			t.Fatalf("%s: %v", table, err)
		}
	}
}

func TestLimitsDoNotLeakIntoAPool(t *testing.T) {
	t.Parallel()
	db := pgtest.NewDB(t)
	const showSQL = `SELECT string_agg(setting, ' ' ORDER BY name) FROM pg_settings
		WHERE name ~ '^(tcp_|client_connection_check|idle_in_transaction)'`
	var want, inside, after string
	must(t, db.Connect(t).QueryRow(t.Context(), showSQL).Scan(&want))
	conn := connect(t, pooler.Start(t, db.Server)(db.Name), "relay")
	must(t, pgsession.Tx{}.Run(t.Context(), conn, func(ctx context.Context) error { return conn.QueryRow(ctx, showSQL).Scan(&inside) }))
	must(t, conn.QueryRow(t.Context(), showSQL).Scan(&after))
	if inside == want || after != want {
		t.Errorf("the settings are %q by default, %q in a transaction and %q after it", want, inside, after)
	}
}

func TestDirectSessionHasTheLimits(t *testing.T) {
	t.Parallel()
	if runtime.GOOS != "linux" {
		t.Skip("only Linux has all of the settings")
	}
	conn := connect(t, pgtest.NewDB(t).DSN, "relay")
	var got string
	must(t, conn.QueryRow(t.Context(), `SELECT string_agg(setting, ' ' ORDER BY name) FROM pg_settings
		WHERE name ~ '^(tcp_|client_connection_check|idle_in_transaction)'`).Scan(&got))
	if want := "1000 8000 4 6 1 10000"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestTransactionHasADeadline(t *testing.T) {
	t.Parallel()
	proxy, dsn := faultproxy.Before(t, pgtest.NewDB(t).DSN)
	conn := connect(t, dsn, "relay")
	proxy.SetBoth(faultproxy.Faults{Stall: true})
	defer proxy.Heal()
	if err := (pgsession.Tx{Timeout: 50 * time.Millisecond}).Exec(t.Context(), conn, `SELECT`); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("got %v", err)
	}
}

func TestHeartbeatKeepsALockUntilTheConnectionStalls(t *testing.T) {
	t.Parallel()
	db := pgtest.NewDB(t)
	start := func(dsn, application, lockSQL string) (*pgsession.Heartbeat, context.Context) {
		conn := connect(t, dsn, application)
		begin(t, conn, pgsession.Tx{}, lockSQL)
		pinged := make(chan struct{})
		signal := sync.OnceFunc(func() { close(pinged) })
		heartbeat := pgsession.StartHeartbeat("a lock", pgsession.IdleLimit, func(ctx context.Context) error {
			defer signal()
			return conn.Ping(ctx)
		})
		t.Cleanup(heartbeat.Stop)
		<-pinged // until then, the heartbeat does not know when the server's timer began
		held, lose := context.WithCancelCause(t.Context())
		heartbeat.OnLoss(lose)
		return heartbeat, held
	}
	proxy, proxied := faultproxy.Before(t, db.DSN)
	alive, _ := start(db.DSN, "alive", `SELECT pg_advisory_xact_lock(1)`)
	stalled, held := start(proxied, "stalled", `SELECT pg_advisory_xact_lock(2)`)
	proxy.SetBoth(faultproxy.Faults{Stall: true})
	defer proxy.Heal()

	db.Exec(t, `SELECT pg_advisory_xact_lock(2)`)
	if stalled.Held() {
		t.Error("the lock counts as held after the server has released it")
	}
	<-held.Done()
	if err := context.Cause(held); !strings.Contains(err.Error(), "that holds a lock") {
		t.Errorf("got %v", err)
	}
	if holders := pgsession.AdvisoryBlockers(t.Context(), connect(t, db.DSN, "observer"), 1); !alive.Held() || len(holders) != 1 {
		t.Errorf("the live client has lost its lock; the holders are %q", holders)
	}
}

func TestBlockedReaderOutlivesTheLimitsUnlessItStalls(t *testing.T) {
	t.Parallel()
	db := pgtest.NewDB(t)
	proxy, proxied := faultproxy.Before(t, db.DSN)
	resume := make(chan struct{})
	var blocked sync.WaitGroup
	read := func(dsn, application string) <-chan error {
		conn := connect(t, dsn, application)
		begin(t, conn, pgsession.Tx{Settings: pgsession.Settings{pgsession.IdleInTransaction: "0"}}, `SELECT`)
		result := make(chan error, 1)
		blocked.Add(1)
		go func() {
			rows := 0
			err := pgsession.ReadRows(t.Context(), conn, largeSQL, func([][]byte) error {
				if rows++; rows == 100 {
					blocked.Done()
					<-resume
				}
				return nil
			})
			if err == nil && rows != 3000 {
				err = errors.New("rows are missing")
			}
			result <- err
		}()
		return result
	}
	direct, pooled, stalled := read(db.DSN, "direct"), read(pooler.Start(t, db.Server)(db.Name), "pooled"), read(proxied, "stalled")
	blocked.Wait()
	proxy.SetBoth(faultproxy.Faults{Stall: true})
	if runtime.GOOS == "linux" { // its end shows that NetworkLimit has passed
		stopReading(t, connect(t, db.DSN, "not reading"))
		awaitGone(t, db, "not reading")
	}
	awaitGone(t, db, "stalled")
	proxy.Cut(faultproxy.RST)
	proxy.Heal()
	close(resume)
	must(t, <-direct)
	must(t, <-pooled)
	if <-stalled == nil {
		t.Error("the stalled reader reports no error")
	}
}

func TestBlockersAreNamed(t *testing.T) {
	t.Parallel()
	db := pgtest.NewDB(t)
	db.Exec(t, `CREATE TABLE progress (name text); INSERT INTO progress VALUES ('a'), ('b');
		CREATE TABLE "Outbox" (id int) PARTITION BY LIST (id); CREATE TABLE part PARTITION OF "Outbox" DEFAULT`)
	holder, conn := connect(t, db.DSN, "holder"), connect(t, db.DSN, "waiter")
	begin(t, holder, pgsession.Tx{Settings: pgsession.Settings{pgsession.IdleInTransaction: "0"}},
		`SELECT FROM progress WHERE name = 'a' FOR UPDATE; SELECT FROM part; SELECT pg_advisory_xact_lock(-7)`)
	ctx := t.Context()
	err := pgsession.Tx{LockTimeout: time.Millisecond}.Exec(ctx, conn, `UPDATE progress SET name = name`)
	if !pgsession.IsLockTimeout(err) {
		t.Fatalf("got %v", err)
	}
	for name, found := range map[string]pgsession.Blockers{
		"row":       pgsession.RowBlockers(ctx, conn, "progress", "name = $1", "a"),
		"partition": pgsession.TableBlockers(ctx, conn, `"Outbox"`, pgsession.AccessExclusive),
		"advisory":  pgsession.AdvisoryBlockers(ctx, conn, -7),
	} {
		text := found.Explain(err).Error()
		if len(found) != 1 || uint32(found[0].PID) != holder.PgConn().PID() || !strings.Contains(text, `application "holder"`) ||
			!strings.Contains(text, "idle in transaction") {
			t.Errorf("%s: %s", name, text)
		}
	}
	for name, found := range map[string]pgsession.Blockers{
		"another row":     pgsession.RowBlockers(ctx, conn, "progress", "name = $1", "b"),
		"compatible mode": pgsession.TableBlockers(ctx, conn, `"Outbox"`, pgsession.RowExclusive),
		"another key":     pgsession.AdvisoryBlockers(ctx, conn, 7),
		"missing table":   pgsession.RowBlockers(ctx, conn, "missing", "true"),
	} {
		if found != nil {
			t.Errorf("%s: blocked by %s", name, found)
		}
	}
}

// PostgreSQL hides when another role's transaction began. The role's own session may just have been queued behind the waiter.
func TestBlockerOfAnotherRoleIsNamedFirst(t *testing.T) {
	t.Parallel()
	db := pgtest.NewDB(t)
	role := "waiter_" + db.Name
	db.Exec(t, `CREATE TABLE outbox (); CREATE ROLE `+role+` LOGIN; GRANT SELECT ON outbox TO `+role)
	config, err := pgx.ParseConfig(db.DSN)
	must(t, err)
	dsn := strings.Replace(db.DSN, config.User+"@", role+"@", 1)
	holder, relay, conn := connect(t, db.DSN, "holder"), connect(t, dsn, "relay"), connect(t, dsn, "waiter")
	for _, session := range []*pgx.Conn{holder, relay} {
		begin(t, session, pgsession.Tx{Settings: pgsession.Settings{pgsession.IdleInTransaction: "0"}}, `SELECT FROM outbox`)
	}
	found := pgsession.TableBlockers(t.Context(), conn, "outbox", pgsession.AccessExclusive)
	if len(found) != 2 || found[0].Application != "holder" {
		t.Errorf("blocked by %s", found)
	}
}
