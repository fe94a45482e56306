package docs_test

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/outbox-relay/outbox-relay/test/harness/freeport"
	"github.com/outbox-relay/outbox-relay/test/harness/judge"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

const stepTime = 2 * time.Minute // for one command, on a busy machine

// guide is a document that is followed: its shell blocks in their order, on servers of the test instead of those that
// the block marked "yours" names. A block marked "stays" starts a relay or a pruner.
type guide struct {
	blocks   []block
	db       *pgtest.DB
	relayURL string // the database, as the relay's role
	brokers  string
	consumer *judge.Consumer
	env      []string
	dir      string // the working directory
	listen   string // where its relays listen
	relay    *procs.Proc
	pruner   *procs.Proc
}

// follow opens a document whose events are in a topic, and makes the topics that are there before. Guides make a role and
// a slot of the same names, so they are followed one after the other.
func follow(t *testing.T, path, topic string, there ...string) *guide {
	t.Helper()
	ports, err := freeport.Pick(1)
	if err != nil {
		t.Fatal(err)
	}
	g := &guide{db: pgtest.NewDB(t), dir: t.TempDir(), listen: fmt.Sprintf("127.0.0.1:%d", ports[0])}
	for _, b := range read(t, path).in("sh") {
		if b.mark != "yours" {
			g.blocks = append(g.blocks, b)
		}
	}
	g.brokers, _ = kafkatest.NewFake(t, 3, there)
	consumer, err := judge.NewConsumer(judge.ConsumerConfig{Brokers: []string{g.brokers}, Topics: []string{topic}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(consumer.Close)
	g.consumer = consumer
	at, err := url.Parse(g.db.DSN)
	if err != nil {
		t.Fatal(err)
	}
	at.User = url.UserPassword("outbox_relay", "change me")
	g.relayURL = at.String()
	programs := filepath.Dir(proctest.Build(t, procs.RelayPackage))
	g.env = []string{
		"PATH=" + strings.Join([]string{programs, g.db.Server.Binaries().Dir, os.Getenv("PATH")}, ":"), "ADMIN_URL=" + g.db.DSN,
		"DATABASE_URL=" + at.String(),
		"BROKERS=" + g.brokers, "OUTBOX_RELAY_WEB_LISTEN_ADDRESS=" + g.listen,
	}
	t.Cleanup(func() { g.forget(t) })
	return g
}

// configure writes outbox.conf.
func (g *guide) configure(t *testing.T, file string) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(g.dir, "outbox.conf"), []byte(file), 0o600); err != nil {
		t.Fatal(err)
	}
}

func (g *guide) dropSlot(t *testing.T) {
	t.Helper()
	conn := g.db.Connect(t)
	wait.Until(t, stepTime, "the slot, whose name other guides need, is dropped", func(ctx context.Context) error {
		_, err := conn.Exec(ctx, `SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE database = current_database()`)
		return err
	})
}

// next runs the next block, which must succeed, and returns what it prints.
func (g *guide) next(t *testing.T) string {
	t.Helper()
	b := g.blocks[0]
	g.blocks = g.blocks[1:]
	if b.mark == "stays" {
		g.start(t, b)
		return ""
	}
	cmd := exec.CommandContext(wait.Context(t, stepTime), "bash", "-euo", "pipefail", "-c", b.text)
	cmd.Dir = g.dir
	cmd.Env = append(g.env, "PGOPTIONS=-c client_min_messages=warning")
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("line %d: %v\n%s\n%s", b.line, err, b.text, out)
	}
	return string(out)
}

// start starts the program of a block and, if it is the relay, waits until events flow.
func (g *guide) start(t *testing.T, b block) {
	t.Helper()
	script := `outbox-relay() { printf '%s\0' "$@"; }; outbox-pruner() { outbox-relay "$@"; }; ` + b.text
	cmd := exec.CommandContext(wait.Context(t, stepTime), "bash", "-euc", script)
	cmd.Env = g.env
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("line %d: %v", b.line, err)
	}
	config := procs.Config{Args: strings.Split(strings.TrimSuffix(string(out), "\x00"), "\x00"), Env: g.env[1:], Dir: g.dir}
	if strings.HasPrefix(b.text, "outbox-pruner ") {
		config.Path, config.Env = proctest.Build(t, prunerPackage), []string{"OUTBOX_PRUNER_WEB_LISTEN_ADDRESS=127.0.0.1:0"}
		g.pruner = proctest.StartProgram(t, config)
		return
	}
	config.Path = proctest.Build(t, procs.RelayPackage)
	g.relay = proctest.StartProgram(t, config)
	if _, err := procs.WaitStatus(wait.Context(t, stepTime), g.listen, "/readyz", http.StatusOK); err != nil {
		t.Fatal(err)
	}
}

// stop is Ctrl-C.
func (g *guide) stop(t *testing.T) {
	t.Helper()
	if code, err := g.relay.Stop(wait.Context(t, stepTime)); err != nil || code != 0 {
		t.Fatalf("the relay ends with %d (%v)", code, err)
	}
}

// arrived waits for n events.
func (g *guide) arrived(t *testing.T, n int) []judge.Record {
	t.Helper()
	if err := g.consumer.WaitIDs(wait.Context(t, stepTime), n); err != nil {
		t.Fatal(err)
	}
	return g.consumer.Records()
}

// forget leaves nothing of the guide on the server that others share.
func (g *guide) forget(t *testing.T) {
	ctx, cancel := context.WithTimeout(context.Background(), stepTime)
	defer cancel()
	if g.relay != nil {
		if err := g.relay.Kill(); err != nil {
			t.Error(err)
		}
	}
	cmd := exec.CommandContext(ctx, "psql", g.db.DSN, "-qc", `SET client_min_messages = warning;
		DO $$BEGIN IF to_regrole('outbox_relay') IS NOT NULL THEN DROP OWNED BY outbox_relay; DROP ROLE outbox_relay; END IF; END$$`)
	cmd.Env = g.env
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("drop the guide's role: %v: %s", err, out)
	}
}
