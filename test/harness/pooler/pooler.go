// Package pooler puts PgBouncer or another proxy in front of a test's server.
package pooler

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/outbox-relay/outbox-relay/test/harness/child"
	"github.com/outbox-relay/outbox-relay/test/harness/freeport"
	"github.com/outbox-relay/outbox-relay/test/harness/need"
	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

const poolSize = 20

const settings = `[databases]
* = host=127.0.0.1 port=%d user=postgres
[pgbouncer]
listen_addr = 127.0.0.1
listen_port = %d
unix_socket_dir =
auth_type = any
admin_users = postgres
pool_mode = %s
default_pool_size = %d
server_login_retry = 1
log_connections = 0
log_disconnections = 0
`

// restartAfterCrash acts as a service manager does after a segmentation fault. PgBouncer has one if a client disconnects
// during a replication command: https://github.com/pgbouncer/pgbouncer/pull/1577
const restartAfterCrash = `while "$0" "$@"; [ $? -eq 139 ]; do :; done`

// Start starts a PgBouncer in transaction mode that ends with the test, and returns how to reach a database of the server through it.
func Start(t testing.TB, server *pgserver.Server) (dsn func(database string) string) {
	t.Helper()
	return start(t, "pgbouncer", server, Transaction)
}

// StartWithoutUsers is Start for a PgBouncer with this auth_type and an empty user list, which rejects every login.
func StartWithoutUsers(t testing.TB, server *pgserver.Server, authType string) (dsn func(database string) string) {
	t.Helper()
	return start(t, "pgbouncer", server, Transaction, "auth_type = "+authType, "auth_file = "+os.DevNull)
}

func start(t testing.TB, program string, server *pgserver.Server, mode Mode, overrides ...string) (dsn func(database string) string) {
	t.Helper()
	program = need.Tool(t, program)
	ports, err := freeport.Pick(1)
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "pgbouncer.ini")
	text := fmt.Sprintf(settings, server.Port(), ports[0], mode, poolSize) + strings.Join(overrides, "\n") + "\n"
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	args := []string{"-q", file}
	if os.Geteuid() == 0 {
		args = []string{"-q", "-u", "nobody", file} // it refuses root
	}
	reaper, err := child.NewReaper("KILL", filepath.Dir(file))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := reaper.Close(); err != nil {
			t.Error(err)
		}
	})
	process, err := child.Start("pgbouncer", exec.Command("sh", append([]string{"-c", restartAfterCrash, program}, args...)...))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := errors.Join(process.Kill(), reaper.Forget(process)); err != nil {
			t.Errorf("end PgBouncer: %v", err)
		}
	})
	if err := reaper.Watch(process); err != nil {
		t.Fatal(err)
	}
	address := net.JoinHostPort("127.0.0.1", strconv.Itoa(ports[0]))
	wait.Until(t, time.Minute, "PgBouncer listens", func(ctx context.Context) error {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
		if err == nil {
			err = conn.Close()
		}
		return err
	})
	return dsnAt(address)
}

func dsnAt(address string) func(database string) string {
	return func(database string) string {
		return "postgres://postgres@" + address + "/" + database + "?sslmode=disable"
	}
}
