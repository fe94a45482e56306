package pgtest

import (
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// NewSkippable starts a server for DB.SkipTransactions. It skips the test if that is impossible.
func NewSkippable(t testing.TB) *pgserver.Server {
	t.Helper()
	server := New(t, pgserver.Config{Settings: map[string]string{"autovacuum": "off"}})
	needResetWAL(t, server)
	return server
}

func needResetWAL(t testing.TB, server *pgserver.Server) {
	t.Helper()
	if _, err := exec.LookPath(filepath.Join(server.Binaries().Dir, "pg_resetwal")); err != nil {
		t.Skip("this build of PostgreSQL has no pg_resetwal")
	}
}

// SkipTransactions moves the server about 3 * 2^30 transactions ahead, so that age() is negative for every existing row.
// It ends all connections, and leaves no replication slot usable. A test can call it once, on a server without autovacuum.
func (db *DB) SkipTransactions(t testing.TB) {
	t.Helper()
	needResetWAL(t, db.Server)
	db.Exec(t, `VACUUM FREEZE`)
	ctx := wait.Context(t, cleanupTimeout)
	var now uint64
	if err := db.Connect(t).QueryRow(ctx, `SELECT pg_snapshot_xmax(pg_current_snapshot())::text::int8`).Scan(&now); err != nil {
		t.Fatal(err)
	}
	if err := db.Server.SetNextTransactionID(ctx, (now>>20+3<<10)<<20); err != nil {
		t.Fatal(err)
	}
}
