package patroni

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/test/harness/child"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// Node is one Patroni and its PostgreSQL.
type Node struct {
	Name string // also that of its physical slot on the other node

	cluster      *Cluster
	postgresAddr string
	apiAddr      string
	patroni      *child.Process // nil while the node is down
}

// DSN leads to this node, whatever its role.
func (n *Node) DSN() string { return dsn(n.postgresAddr) }

func (n *Node) dataDir() string { return filepath.Join(n.cluster.dir, n.Name) }

func (n *Node) start(t testing.TB) {
	t.Helper()
	n.patroni = n.cluster.spawn(t, n.Name, n.cluster.programs.python, "-m", "patroni", n.configFile())
}

// Join starts a node that is down, and waits until it streams from the primary.
func (n *Node) Join(t testing.TB) {
	t.Helper()
	n.start(t)
	n.awaitStreaming(t)
}

func (n *Node) awaitStreaming(t testing.TB) {
	t.Helper()
	Await(t, n.Name+" streams", func(ctx context.Context) error {
		return n.is(ctx, "/replica", "SELECT EXISTS (SELECT FROM pg_stat_wal_receiver WHERE status = 'streaming')")
	})
}

// AwaitSynchronous waits until Patroni has recorded this node as the synchronous standby, and so may promote it.
func (n *Node) AwaitSynchronous(t testing.TB) {
	t.Helper()
	Await(t, n.Name+" is synchronous", func(ctx context.Context) error { return n.is(ctx, "/synchronous", "SELECT pg_is_in_recovery()") })
}

// Crash kills Patroni and every process of PostgreSQL at once, as a power failure would.
func (n *Node) Crash(t testing.TB) {
	t.Helper()
	if n.patroni == nil {
		return
	}
	n.cluster.kill(t, n.patroni)
	n.patroni = nil
	postmaster, running := n.postmaster()
	if !running {
		return
	}
	signal(t, postmaster, syscall.SIGSTOP) // so that it starts no further process
	children, err := child.Children(postmaster)
	must(t, err)
	for _, pid := range append(children, postmaster) {
		signal(t, pid, syscall.SIGKILL)
	}
}

// postmaster returns the pid of PostgreSQL, which Patroni starts in a session of its own.
func (n *Node) postmaster() (pid int, running bool) {
	text, err := os.ReadFile(filepath.Join(n.dataDir(), "postmaster.pid"))
	if err != nil {
		return 0, false
	}
	line, _, _ := strings.Cut(string(text), "\n")
	pid, err = strconv.Atoi(line)
	return pid, err == nil && pid > 0 && child.Alive(pid)
}

// StallReplication freezes the walsender that feeds the standby, until this node crashes.
func (n *Node) StallReplication(t testing.TB) {
	t.Helper()
	var pid int
	must(t, n.Query(wait.Context(t, timeout), "SELECT active_pid FROM pg_replication_slots WHERE slot_type = 'physical' AND active", &pid))
	signal(t, pid, syscall.SIGSTOP)
}

func signal(t testing.TB, pid int, sig syscall.Signal) {
	t.Helper()
	if err := syscall.Kill(pid, sig); !errors.Is(err, syscall.ESRCH) {
		must(t, err)
	}
}

// close uses an immediate shutdown, which frees the shared memory that SIGKILL would leave.
func (n *Node) close(t testing.TB) {
	t.Helper()
	if t.Failed() {
		t.Logf("end of the log of %s:\n%s", n.Name, child.Tail(n.cluster.logFile(n.Name), 40))
	}
	if n.patroni == nil {
		return
	}
	n.cluster.kill(t, n.patroni)
	postmaster, running := n.postmaster()
	if !running {
		return
	}
	signal(t, postmaster, syscall.SIGQUIT)
	ctx, cancel := context.WithTimeout(context.Background(), timeout) // the test's context has ended
	defer cancel()
	must(t, wait.Poll(ctx, pollInterval, func(context.Context) error {
		if child.Alive(postmaster) {
			return fmt.Errorf("PostgreSQL of %s is still running", n.Name)
		}
		return nil
	}))
}

// is returns nil if Patroni's health check at path passes, and the query returns true.
func (n *Node) is(ctx context.Context, path, query string) error {
	if n.patroni == nil {
		return errors.New(n.Name + " is down")
	}
	if err := request(ctx, http.MethodGet, n.apiAddr, path, nil); err != nil {
		return err
	}
	return n.holds(ctx, query)
}

func (n *Node) holds(ctx context.Context, query string) error {
	var holds bool
	err := n.Query(ctx, query, &holds)
	if err == nil && !holds {
		err = fmt.Errorf("false on %s: %s", n.Name, query)
	}
	return err
}

// AwaitTrue waits until a query of one boolean returns true.
func (n *Node) AwaitTrue(t testing.TB, what, query string) {
	t.Helper()
	Await(t, what, func(ctx context.Context) error { return n.holds(ctx, query) })
}

// Query scans the one value that a query returns into the pointer.
func (n *Node) Query(ctx context.Context, query string, into any) error {
	return n.withConn(ctx, func(conn *pgx.Conn) error { return conn.QueryRow(ctx, query).Scan(into) })
}

// Exec runs each statement in a transaction of its own.
func (n *Node) Exec(t testing.TB, statements ...string) {
	t.Helper()
	ctx := wait.Context(t, timeout)
	must(t, n.withConn(ctx, func(conn *pgx.Conn) error {
		for _, sql := range statements {
			if _, err := conn.Exec(ctx, sql); err != nil {
				return fmt.Errorf("%s on %s: %w", sql, n.Name, err)
			}
		}
		return nil
	}))
}

func (n *Node) withConn(ctx context.Context, use func(*pgx.Conn) error) error {
	conn, err := pgx.Connect(ctx, n.DSN())
	if err != nil {
		return err
	}
	return errors.Join(use(conn), conn.Close(ctx))
}
