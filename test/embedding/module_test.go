// Package embedding_test runs the code of docs/go.md in a module outside the checkout.
package embedding_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/outbox-relay/outbox-relay/schema"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

func TestMain(m *testing.M) { pgtest.WithShared(m).Run() }

const module = "github.com/outbox-relay/outbox-relay"

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestGuideRunsInAFreshModule(t *testing.T) {
	db := pgtest.NewDB(t)
	withoutOutbox := pgtest.NewDB(t)
	for _, each := range []*pgtest.DB{db, withoutOutbox} {
		each.Exec(t, schema.DDLInbox+`CREATE TABLE orders (id text, state text); CREATE TABLE invoices (order_id text)`)
	}
	db.Exec(t, `DO $$BEGIN CREATE ROLE shop; EXCEPTION WHEN duplicate_object THEN NULL; END$$`) // the guide's application role
	brokers, _ := kafkatest.NewFake(t, 1, []string{"outbox.event.order"})
	checkout, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	program := read(t, "testdata/shop_test.go")
	for _, block := range regexp.MustCompile("(?s)```go\n(.*?)```").FindAllStringSubmatch(read(t, "../../docs/go.md"), -1) {
		program += "\n" + block[1]
	}
	dir := t.TempDir()
	for name, text := range map[string]string{
		"go.mod":       "module example.com/shop\n\ngo 1.26.0\n\nrequire " + module + " v0.0.0\n\nreplace " + module + " => " + checkout + "\n",
		"go.sum":       read(t, "../../go.sum"),
		"shop_test.go": program,
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	command := exec.CommandContext(wait.Context(t, 10*time.Minute), "go", "test", "-mod=mod", "-vet=off", "-v", "-timeout=2m", ".")
	command.Dir, command.Env = dir, append(os.Environ(), "DATABASE_URL="+db.DSN, "SERVICE_URL="+withoutOutbox.DSN, "BROKERS="+brokers)
	output, err := command.CombinedOutput()
	if err != nil || !strings.Contains(string(output), "--- PASS: TestPayOrder") || !strings.Contains(string(output), "--- PASS: TestEventReachesKafkaAndIsPruned") {
		t.Fatalf("%v\n%s", err, output)
	}
}
