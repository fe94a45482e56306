// Package patroni runs a Patroni cluster of two real nodes, with one etcd, on loopback. Its
// methods fail the test if the cluster does not do what they request.
package patroni

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/outbox-relay/outbox-relay/test/harness/child"
	"github.com/outbox-relay/outbox-relay/test/harness/freeport"
	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

const (
	installTimeout = 15 * time.Minute
	timeout        = 4 * time.Minute // for a failover or a rewind on a busy machine
	pollInterval   = 500 * time.Millisecond
)

// Cluster is two nodes and their etcd. It belongs to one test, and ends with it.
type Cluster struct {
	nodes      [2]*Node
	programs   programs
	dir        string
	etcdAddr   string
	credential *syscall.Credential
	reaper     *child.Reaper
	cycles     int // the number of calls of AwaitCycle
}

// Start returns a cluster with a primary and a streaming standby.
func Start(t testing.TB, config Config) *Cluster {
	t.Helper()
	c := &Cluster{}
	var err error
	c.programs, err = findPrograms(wait.Context(t, installTimeout))
	must(t, err)
	c.credential, err = pgserver.Credential()
	must(t, err)
	c.dir, err = os.MkdirTemp("/tmp", "outbox-patroni-") //nolint:usetesting // PostgreSQL's user must be able to enter it
	must(t, err)
	if c.credential != nil {
		must(t, os.Chown(c.dir, int(c.credential.Uid), int(c.credential.Gid)))
	}
	c.reaper, err = child.NewReaper("TERM", c.dir) // on SIGTERM, Patroni stops its PostgreSQL
	must(t, err)
	t.Cleanup(func() { must(t, c.reaper.Close()) })

	ports, err := freeport.Pick(6)
	must(t, err)
	c.startEtcd(t, loopback(ports[0]), loopback(ports[1]))
	for i := range c.nodes {
		c.nodes[i] = &Node{Name: fmt.Sprintf("node%d", i+1), cluster: c, postgresAddr: loopback(ports[2+i]), apiAddr: loopback(ports[4+i])}
	}
	for i, node := range c.nodes {
		node.writeConfig(t, config, c.nodes[1-i])
		t.Cleanup(func() { node.close(t) })
	}
	c.nodes[0].start(t)
	c.Primary(t)
	c.nodes[1].Join(t)
	return c
}

func (c *Cluster) startEtcd(t testing.TB, clientAddr, peerAddr string) {
	t.Helper()
	c.etcdAddr = clientAddr
	client, peer := "http://"+clientAddr, "http://"+peerAddr
	etcd := c.spawn(t, "etcd", c.programs.etcd, "--name", "etcd", "--data-dir", "etcd",
		"--listen-client-urls", client, "--advertise-client-urls", client,
		"--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--initial-cluster", "etcd="+peer)
	t.Cleanup(func() { c.kill(t, etcd) })
	Await(t, "etcd is healthy", func(ctx context.Context) error { return request(ctx, http.MethodGet, clientAddr, "/health", nil) })
}

// spawn starts a program as PostgreSQL's user. It does not inherit the environment, whose
// PG*, PATRONI_* and proxy variables would redirect it.
func (c *Cluster) spawn(t testing.TB, name, program string, args ...string) *child.Process {
	t.Helper()
	log, err := os.OpenFile(c.logFile(name), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	must(t, err)
	defer func() { must(t, log.Close()) }()
	cmd := exec.Command(program, args...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = c.dir, log, log
	cmd.Env = []string{"HOME=" + c.dir, "PATH=/usr/bin:/bin", "LC_ALL=C.UTF-8"}
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: c.credential}
	process, err := child.Start(name, cmd)
	must(t, err)
	must(t, c.reaper.Watch(process))
	return process
}

func (c *Cluster) kill(t testing.TB, process *child.Process) {
	t.Helper()
	must(t, process.Kill())
	must(t, c.reaper.Forget(process))
}

func (c *Cluster) logFile(name string) string { return filepath.Join(c.dir, name+".log") }

// DSN lists both nodes. It does not say which of them to use.
func (c *Cluster) DSN() string { return dsn(c.nodes[0].postgresAddr, c.nodes[1].postgresAddr) }

// PrimaryDSN leads to whichever node accepts writes.
func (c *Cluster) PrimaryDSN() string { return c.DSN() + "&target_session_attrs=read-write" }

func dsn(addrs ...string) string {
	return "postgres://postgres@" + strings.Join(addrs, ",") + "/" + Database + "?sslmode=disable"
}

// Primary waits until a node holds the leader lock and accepts writes, and returns it.
func (c *Cluster) Primary(t testing.TB) (primary *Node) {
	t.Helper()
	Await(t, "a node is the primary", func(ctx context.Context) (err error) {
		for _, primary = range c.nodes {
			if err = primary.is(ctx, "/primary", "SELECT NOT pg_is_in_recovery()"); err == nil {
				break
			}
		}
		return err
	})
	return primary
}

// Standby returns the node that is not the primary.
func (c *Cluster) Standby(t testing.TB) *Node {
	t.Helper()
	if c.Primary(t) == c.nodes[0] {
		return c.nodes[1]
	}
	return c.nodes[0]
}

// Switchover exchanges the roles, and waits until the former primary streams.
func (c *Cluster) Switchover(t testing.TB) {
	t.Helper()
	from, to := c.Primary(t), c.Standby(t)
	to.awaitStreaming(t)
	Await(t, to.Name+" is promoted", func(ctx context.Context) error {
		if to.is(ctx, "/primary", "SELECT NOT pg_is_in_recovery()") == nil {
			return nil
		}
		// Patroni declines until etcd shows the candidate as healthy.
		body := fmt.Sprintf(`{"leader": %q, "candidate": %q}`, from.Name, to.Name)
		return fmt.Errorf("not yet; the request returned: %v", request(ctx, http.MethodPost, from.apiAddr, "/switchover", []byte(body)))
	})
	from.awaitStreaming(t)
}

// Edit merges slots into the dynamic configuration, as patronictl edit-config does.
func (c *Cluster) Edit(t testing.TB, slots Slots) {
	t.Helper()
	body, err := json.Marshal(slots)
	must(t, err)
	c.Patch(t, body)
}

// Patch is Edit for any JSON object, in which null removes an entry.
func (c *Cluster) Patch(t testing.TB, change json.RawMessage) {
	t.Helper()
	must(t, request(wait.Context(t, timeout), http.MethodPatch, c.Primary(t).apiAddr, "/config", change))
}

// AwaitCycle waits until each node has completed a cycle with the current configuration. Patroni reports no such event, but it
// applies changed parameters only after the cycle that has read them, so this changes one.
func (c *Cluster) AwaitCycle(t testing.TB) {
	t.Helper()
	c.cycles++
	c.Patch(t, fmt.Appendf(nil, `{"postgresql": {"parameters": {"test.cycle": "%d"}}}`, c.cycles))
	for _, node := range c.nodes {
		node.AwaitTrue(t, node.Name+" has completed a cycle", fmt.Sprintf("SELECT current_setting('test.cycle') = '%d'", c.cycles))
	}
}

// Await waits until check returns nil. It polls slowly, because Patroni's API is expensive.
func Await(t testing.TB, what string, check func(context.Context) error) {
	t.Helper()
	if err := wait.Poll(wait.Context(t, timeout), pollInterval, check); err != nil {
		t.Fatalf("wait until %s: %v", what, err)
	}
}

// request returns an error unless the response has status 200.
func request(ctx context.Context, method, addr, path string, body []byte) error {
	req, err := http.NewRequestWithContext(ctx, method, "http://"+addr+path, bytes.NewReader(body))
	if err != nil {
		return err
	}
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	resp, err := client.Do(req)
	if err != nil {
		return err
	}
	text, err := io.ReadAll(resp.Body)
	if resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s %s: %s: %s", method, path, resp.Status, text)
	}
	return errors.Join(err, resp.Body.Close())
}

func loopback(port int) string { return fmt.Sprintf("127.0.0.1:%d", port) }

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
