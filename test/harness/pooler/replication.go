package pooler

import (
	"context"
	_ "embed"
	"fmt"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/cachedir"
	"github.com/outbox-relay/outbox-relay/test/harness/need"
	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
)

// The PgBouncer that is built when the installed one is too old.
const (
	sourceVersion  = "1.24.1"
	sourceChecksum = "da72a3aba13072876d055a3e58dd4aba4a5de4ed6148e73033185245598fd3e0"
)

//go:embed build.sh
var buildScript string

// Mode is PgBouncer's pool_mode.
type Mode string

// The pool modes that the relay supports.
const (
	Session     Mode = "session"
	Transaction Mode = "transaction"
)

// StartWithReplication is Start with a PgBouncer that accepts replication connections.
func StartWithReplication(t testing.TB, server *pgserver.Server, mode Mode) (dsn func(database string) string) {
	t.Helper()
	path, err := FindWithReplication(t.Context())
	if err != nil {
		need.Missing(t, "%v", err)
	}
	return start(t, path, server, mode)
}

// FindWithReplication returns the path of a PgBouncer that accepts replication connections. If the installed one is too
// old, the first call on a machine builds one.
func FindWithReplication(ctx context.Context) (string, error) {
	if installedSupportsReplication(ctx) {
		return "pgbouncer", nil
	}
	dir, err := cachedir.Entry(ctx, "pgbouncer-"+sourceVersion, build)
	if err != nil {
		return "", fmt.Errorf("PgBouncer 1.23 or later is not installed and could not be built: %w", err)
	}
	return filepath.Join(dir, "pgbouncer"), nil
}

func installedSupportsReplication(ctx context.Context) bool {
	out, err := exec.CommandContext(ctx, "pgbouncer", "--version").Output()
	if err != nil {
		return false
	}
	var major, minor int
	_, err = fmt.Sscanf(string(out), "PgBouncer %d.%d", &major, &minor)
	return err == nil && (major > 1 || minor >= 23)
}

func build(ctx context.Context, dir string) error {
	cmd := exec.CommandContext(ctx, "bash", "-c", buildScript, "build.sh", sourceVersion, sourceChecksum)
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%w\n%s", err, out)
	}
	return nil
}
