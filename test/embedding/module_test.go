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

	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

func TestMain(m *testing.M) { proctest.WithShared(kafkatest.WithShared(pgtest.WithShared(m))).Run() }

const module = "github.com/outbox-relay/outbox-relay"

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

var goBlock = regexp.MustCompile("(?s)(?:<!-- ([^\n]*) -->\n)?```go\n(.*?)```")

// guideCode joins the guide's Go blocks that follow this comment. test/libraries runs those that are marked as recipes.
func guideCode(t *testing.T, mark string) (code string) {
	t.Helper()
	for _, block := range goBlock.FindAllStringSubmatch(read(t, "../../docs/go.md"), -1) {
		if block[1] == mark {
			code += "\n" + block[2]
		}
	}
	return code
}

// newModule creates a module with one source file, which depends on this checkout.
func newModule(t *testing.T, file, source string) (dir string) {
	t.Helper()
	checkout, err := filepath.Abs("../..")
	must(t, err)
	dir = t.TempDir()
	for name, text := range map[string]string{
		"go.mod": "module example.com/shop\n\ngo 1.27.0\n\nrequire " + module + " v0.0.0\n\nreplace " + module + " => " + checkout + "\n",
		"go.sum": read(t, "../../go.sum"),
		file:     source,
	} {
		must(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	return dir
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestGuideShowsTheExamplesRunOutbox(t *testing.T) {
	const file = "examples/embedded/outbox.go"
	if _, code, found := strings.Cut(read(t, "../../"+file), "// runOutbox "); !found || !strings.Contains(guideCode(t, ""), code) {
		t.Errorf("the guide's runOutbox differs from that of %s", file)
	}
}

func TestGuideRunsInAFreshModule(t *testing.T) {
	db := pgtest.NewDB(t)
	withoutOutbox := pgtest.NewDB(t)
	for _, each := range []*pgtest.DB{db, withoutOutbox} {
		each.Exec(t, `CREATE TABLE orders (id text, state text)`)
	}
	db.Exec(t, `DO $$BEGIN CREATE ROLE shop; EXCEPTION WHEN duplicate_object THEN NULL; END$$`) // the guide's application role
	brokers, _ := kafkatest.NewFake(t, 1, []string{"outbox.event.order"})
	dir := newModule(t, "shop_test.go", read(t, "testdata/shop_test.go")+guideCode(t, ""))
	command := exec.CommandContext(wait.Context(t, 10*time.Minute), "go", "test", "-mod=mod", "-vet=off", "-v", "-timeout=2m", ".")
	command.Dir, command.Env = dir, append(os.Environ(), "DATABASE_URL="+db.DSN, "SERVICE_URL="+withoutOutbox.DSN, "BROKERS="+brokers)
	output, err := command.CombinedOutput()
	if err != nil || !strings.Contains(string(output), "--- PASS: TestPayOrder") || !strings.Contains(string(output), "--- PASS: TestEventReachesKafkaAndIsPruned") {
		t.Fatalf("%v\n%s", err, output)
	}
}
