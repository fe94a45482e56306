package pattern_test

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

const ordersPackage = "github.com/outbox-relay/outbox-relay/examples/orders"

var (
	fencedBlock = regexp.MustCompile("(?s)```\\w+\n(.*?)```")
	billedOrder = regexp.MustCompile(`^billed   order (\S+): event 3, shipped, 0 cents, new: true$`)
)

// TestExampleProgram executes the README of examples/orders.
func TestExampleProgram(t *testing.T) {
	t.Parallel()
	server := pgtest.New(t, pgserver.Config{}) // the README's roles and slot have fixed names
	deployment.DB(server).Exec(t, `CREATE ROLE shop LOGIN`)
	deployment.DB(server).Exec(t, `CREATE DATABASE shop OWNER shop`)
	brokers, _ := kafkatest.NewFake(t, partitions, nil)
	readme, err := os.ReadFile("../../examples/orders/README.md")
	must(t, "read the README", err)
	local := strings.NewReplacer("localhost:5432", fmt.Sprint("127.0.0.1:", server.Port()), "localhost:9092", brokers, "PASSWORD", "s3cret")
	blocks := fencedBlock.FindAllStringSubmatch(local.Replace(string(readme)), -1)
	if len(blocks) != 4 {
		t.Fatalf("the README has %d blocks, want 4", len(blocks))
	}
	config, setup, programs, compare := blocks[0][1], blocks[1][1], strings.Split(blocks[2][1], "\n"), blocks[3][1]

	dir, env := t.TempDir(), exampleEnv(t, server)
	start := func(script string) *procs.Proc {
		return proctest.StartProgram(t, procs.Config{Path: "bash", Args: []string{"-euc", script}, Dir: dir, Env: env})
	}
	must(t, "write the configuration", os.WriteFile(filepath.Join(dir, "outbox.conf"), []byte(config), 0o600))
	end(t, start(setup))
	relay := (&proctest.Relay{Proc: start("exec " + programs[0])}).Streaming(t)
	pruner, orders := start("exec "+programs[1]), start("exec "+programs[2])
	line, err := orders.WaitLog(wait.Context(t, patience), 0, procs.Regexp(billedOrder))
	must(t, "wait until an order is billed", err)
	differences := start(compare)
	end(t, differences)
	if order := billedOrder.FindStringSubmatch(line.Text)[1]; strings.Contains(differences.Tail(100), order) {
		t.Errorf("order %s differs from its invoice:\n%s", order, differences.Tail(100))
	}
	for _, p := range []*procs.Proc{orders, pruner, relay.Proc} {
		_, err := p.Stop(wait.Context(t, patience))
		must(t, "stop the program", err)
		end(t, p)
	}
}

// exampleEnv has the programs and the variables that the README assumes.
func exampleEnv(t *testing.T, server *pgserver.Server) []string {
	t.Helper()
	path := os.Getenv("PATH")
	for _, program := range []string{procs.RelayPackage, procs.PrunerPackage, ordersPackage} {
		path = filepath.Dir(proctest.Build(t, program)) + ":" + path
	}
	return []string{
		"PATH=" + path,
		"ADMIN_URL=" + server.DSN("shop"),
		"SHOP_URL=" + strings.Replace(server.DSN("shop"), "postgres@", "shop@", 1),
		"OUTBOX_RELAY_WEB_LISTEN_ADDRESS=127.0.0.1:0",
		"OUTBOX_PRUNER_WEB_LISTEN_ADDRESS=127.0.0.1:0",
	}
}

// end waits for the end of a program, which must be a good one.
func end(t testing.TB, p *procs.Proc) {
	t.Helper()
	code, err := p.Wait(wait.Context(t, patience))
	must(t, "wait for the program's end", err)
	if code != 0 {
		t.Errorf("exit code %d; last lines:\n%s", code, p.Tail(10))
	}
}
