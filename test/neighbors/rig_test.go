package neighbors_test

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

const (
	outboxColumns = ` (id uuid PRIMARY KEY DEFAULT gen_random_uuid(), aggregatetype text NOT NULL, aggregateid text NOT NULL, type text, payload jsonb)`
	createOutbox  = `CREATE TABLE outbox` + outboxColumns
	createMail    = `CREATE TABLE mail_outbox (id serial PRIMARY KEY, recipient text, payload jsonb)`

	relay  = "outbox-relay -config outbox.conf"
	pruner = "outbox-pruner -config outbox.conf"
	setup  = `OUTBOX_RELAY_SETUP_URL="$ADMIN_URL" ` + relay + " -setup"
)

// service is an operator's shell, with a database and outbox.conf. In SQL and options, $db is the database's name,
// which the role and the slot have too.
type service struct {
	t   *testing.T
	db  *pgtest.DB
	dir string
}

func newService(t *testing.T, db *pgtest.DB, brokers string, options ...string) *service {
	t.Helper()
	s := &service{t: t, db: db, dir: t.TempDir()}
	s.writeConfig(strings.Join(append([]string{
		"database.url=" + strings.Replace(db.DSN, "postgres@", "$db@", 1), "slot.name=$db",
		"bootstrap.servers=" + brokers, "web.listen-address=127.0.0.1:0",
	}, options...), "\n"))
	return s
}

// newPlainService is a service with a database on the shared server, and a broker of its own.
func newPlainService(t *testing.T, sql []string, options ...string) *service {
	t.Helper()
	brokers, _ := kafkatest.NewFake(t, 1, nil)
	s := newService(t, pgtest.NewDB(t), brokers, append(options, "topic.creation.enable=true")...)
	s.exec(sql...)
	return s
}

func (s *service) expand(text string) string { return strings.ReplaceAll(text, "$db", s.db.Name) }

func (s *service) writeConfig(text string) {
	s.t.Helper()
	if err := os.WriteFile(filepath.Join(s.dir, "outbox.conf"), []byte(s.expand(text)+"\n"), 0o600); err != nil {
		s.t.Fatal(err)
	}
}

// exec runs each statement in a transaction of its own.
func (s *service) exec(statements ...string) {
	s.t.Helper()
	for _, sql := range statements {
		s.db.Exec(s.t, s.expand(sql))
	}
}

func createSlot(name string) string {
	return `SELECT pg_create_logical_replication_slot('` + name + `', 'pgoutput')`
}

// run requires an exit code of a script, and returns its output.
func (s *service) run(script string, code int) string {
	s.t.Helper()
	proctest.Build(s.t, procs.PrunerPackage)
	programs := filepath.Dir(proctest.Build(s.t, procs.RelayPackage))
	cmd := exec.CommandContext(wait.Context(s.t, proctest.Patience), "bash", "-euo", "pipefail", "-c", s.expand(script))
	cmd.Dir, cmd.Env = s.dir, []string{"PATH=" + programs + ":" + os.Getenv("PATH"), "ADMIN_URL=" + s.db.DSN}
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() != code {
		s.t.Fatalf("%s: %v, want exit code %d\n%s", script, err, code, out)
	}
	return string(out)
}

func (s *service) startRelay() *proctest.Relay {
	s.t.Helper()
	running := proctest.Launch(s.t, procs.Config{Dir: s.dir, Args: []string{"-config", "outbox.conf"}}).Streaming(s.t)
	running.AwaitSlot(s.t)
	return running
}

func (s *service) startPruner(args ...string) *procs.Proc {
	s.t.Helper()
	path := proctest.Build(s.t, procs.PrunerPackage)
	return proctest.StartProgram(s.t, procs.Config{Path: path, Dir: s.dir, Args: append([]string{"-config", "outbox.conf"}, args...)})
}

// queryText returns the single value of a query.
func queryText(t *testing.T, db *pgtest.DB, sql string) (value string) {
	t.Helper()
	if err := db.Connect(t).QueryRow(t.Context(), sql).Scan(&value); err != nil {
		t.Fatalf("%s: %v", sql, err)
	}
	return value
}

// await waits until a query returns true.
func await(t *testing.T, db *pgtest.DB, sql string) {
	t.Helper()
	conn := db.Connect(t)
	wait.Until(t, proctest.Patience, sql, func(ctx context.Context) error {
		var holds bool
		if err := conn.QueryRow(ctx, sql).Scan(&holds); err != nil || holds {
			return err
		}
		return errors.New("false")
	})
}

// requireLines requires that each regular expression matches within a line, and that those lines come in this order.
func requireLines(t *testing.T, output string, patterns ...string) {
	t.Helper()
	rest := output
	for _, pattern := range patterns {
		at := regexp.MustCompile("(?m)" + pattern).FindStringIndex(rest)
		if at == nil {
			t.Fatalf("no line matches %q at its place in\n%s", pattern, output)
		}
		rest = rest[at[1]:]
	}
}

func requireNoLine(t *testing.T, output, pattern string) {
	t.Helper()
	if found := regexp.MustCompile("(?m)" + pattern).FindString(output); found != "" {
		t.Errorf("found %q in\n%s", found, output)
	}
}

var codeBlock = regexp.MustCompile("(?ms)^```\\w+\n(.*?)^```$")

// blocks returns the code blocks of a page, from a heading to the next one.
func blocks(t *testing.T, page, heading string) (texts []string) {
	t.Helper()
	content, err := os.ReadFile(filepath.Join("..", "..", page))
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(content), "## "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n##")
	for _, match := range codeBlock.FindAllStringSubmatch(section, -1) {
		texts = append(texts, match[1])
	}
	if texts == nil {
		t.Fatalf("%s has no code under the heading %q", page, heading)
	}
	return texts
}
