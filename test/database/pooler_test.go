package database_test

import (
	"slices"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/pooler"
)

// proxyStarter starts a proxy and returns how to reach a database through it.
type proxyStarter func(testing.TB, *pgserver.Server) func(database string) string

func pgBouncer(mode pooler.Mode) proxyStarter {
	return func(t testing.TB, server *pgserver.Server) func(string) string {
		t.Helper()
		return pooler.StartWithReplication(t, server, mode)
	}
}

var proxies = map[string]proxyStarter{
	"session pooling":     pgBouncer(pooler.Session),
	"transaction pooling": pgBouncer(pooler.Transaction),
	"false backend pid":   pooler.Proxy{}.Start,
}

func TestSnapshotStreamAndTakeoverThroughProxy(t *testing.T) {
	t.Parallel()
	for name, startProxy := range proxies {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRig(t, outboxTable)
			r.db.Exec(t, `ALTER DATABASE `+r.db.Name+` SET statement_timeout = '1h'`)
			r.dsn = startProxy(t, r.db.Server)(r.db.Name)
			r.insert(t, "r1")
			r.launch(t, "-snapshot.mode", "initial", "-check").MustEnd(t, 0)

			leader := r.stream(t, "-snapshot.mode", "initial")
			standby := r.launch(t, "-snapshot.mode", "initial")
			r.insert(t, "r2")
			r.records(t, "r2")
			leader.Stop(t)
			standby.Streaming(t).AwaitReady(t)
			r.insert(t, "r3")
			if got := ids(r.records(t, "r3")); !slices.Equal(got, []string{"r1", "r2", "r3"}) {
				t.Errorf("records %v, want r1, r2, r3", got)
			}
			standby.Stop(t)

			// The application gets the backends that the relay has used.
			if got := scalar[string](t, r.dsn, `SHOW statement_timeout`); got != "1h" {
				t.Errorf("the relay left statement_timeout = %s in the pool", got)
			}
			awaitTrue(t, r.db.DSN, "no advisory lock is left in the pool", `SELECT count(*) = 0 FROM pg_locks l
				JOIN pg_database d ON d.oid = l.database WHERE locktype = 'advisory' AND datname = current_database()`)
		})
	}
}

func TestPoolerWithoutReplicationIsReported(t *testing.T) {
	t.Parallel()
	r := newRig(t, outboxTable)
	r.dsn = pooler.Proxy{RejectReplication: true}.Start(t, r.db.Server)(r.db.Name)
	r.launch(t).MustEnd(t, exitConfig, "unsupported startup parameter", "PgBouncer 1.23")
}
