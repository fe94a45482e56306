package docs_test

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

const prunerPackage = "github.com/outbox-relay/outbox-relay/cmd/outbox-pruner"

// files are what the command lines of the documents read.
var files = map[string]string{
	"connector.json": `{"name": "outbox", "config": {
		"connector.class": "io.debezium.connector.postgresql.PostgresConnector", "plugin.name": "pgoutput",
		"database.hostname": "db", "database.port": "5432", "database.user": "debezium", "database.password": "secret",
		"database.dbname": "shop", "topic.prefix": "shop", "slot.name": "debezium", "publication.name": "dbz_publication",
		"table.include.list": "public.outbox", "snapshot.mode": "no_data",
		"transforms": "outbox", "transforms.outbox.type": "io.debezium.transforms.outbox.EventRouter"}}`,
	"connect.properties": "bootstrap.servers=kafka:9092\n" +
		"key.converter=org.apache.kafka.connect.storage.StringConverter\n" +
		"value.converter=org.apache.kafka.connect.storage.StringConverter\n",
	"outbox-relay.conf":  "bootstrap.servers=kafka:9092\n",
	"outbox-pruner.conf": "slot.name=outbox_relay\n",
	"second.conf":        "slot.name=second\n",
	"outbox.conf":        "retention=7d\nerrors.tolerance=all\nerrors.deadletterqueue.topic.name=dead\n",
}

// harmless are the programs of a command line as functions of the shell. The relay prints what its options come to; the
// pruner, which has nothing like that, gets as far as the connection.
const harmless = `
psql() { cat >/dev/null; }
curl() { cat connector.json; }
outbox-relay() {
	case " $* " in
	*" -healthcheck"*) ;; # no relay runs here
	*" -print-"* | *" -help"* | *" -version"* | *" -config.print"*) command outbox-relay "$@" ;;
	*) command outbox-relay "$@" -config.print ;;
	esac || failed=1
}
outbox-pruner() {
	case " $* " in
	*" -print-"* | *" -help"* | *" -version"*) command outbox-pruner "$@" ;;
	*) command outbox-pruner "$@" -once -database.password.file= -database.url="$DATABASE_URL" || [ $? = 1 ] ;;
	esac || failed=1
}
set -o pipefail; `

var (
	// starts finds our programs where a command begins: behind assignments, a schedule of cron, go run, or a pipe.
	starts = regexp.MustCompile(`^((?:[A-Z_]+=\S* |[*/0-9]+ )*)(?:go run \./cmd/)?(outbox-(?:relay|pruner)(?: |$).*)|^.*\| outbox-.*`)
	option = regexp.MustCompile(`^-[a-z]`) // alone in a line: for the relay
	file   = regexp.MustCompile(`/[\w/.-]+/([\w-]+\.\w+)`)
)

// commandLines returns the lines of a block that start a program, with what is continued behind a backslash. A word …
// stands for what the reader knows, and is left out. So is a redirection to outbox.conf, which other commands are reading.
func commandLines(text string) []string {
	var lines []string
	for line := range strings.Lines(strings.NewReplacer("\\\n", " ", "|\n", "| ", " …", "", " > outbox.conf", "").Replace(text)) {
		line = strings.TrimSpace(line)
		if option.MatchString(line) {
			line = "outbox-relay " + line
		}
		if m := starts.FindStringSubmatch(line); m != nil {
			line = strings.TrimPrefix(strings.TrimPrefix(line, m[1]), "go run ./cmd/")
			lines = append(lines, line)
		}
	}
	return lines
}

// unavailableServer returns the address of a listener that closes every connection. Commands that connect get it instead
// of a database that may be running on this machine.
func unavailableServer(t *testing.T) string {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var accepting sync.WaitGroup
	accepting.Go(func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			if err := conn.Close(); err != nil {
				t.Error(err)
			}
		}
	})
	t.Cleanup(func() {
		if err := listener.Close(); err != nil {
			t.Error(err)
		}
		accepting.Wait()
	})
	return listener.Addr().String()
}

// TestCommands gives every command line of the documents that starts one of the programs to that program.
func TestCommands(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for name, content := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	programs := []string{filepath.Dir(proctest.Build(t, procs.RelayPackage)), filepath.Dir(proctest.Build(t, prunerPackage)), os.Getenv("PATH")}
	database := "postgres://outbox_relay@" + unavailableServer(t) + "/shop?sslmode=disable"
	try := func(d document, b block, line string) {
		t.Run(fmt.Sprintf("%s:%d", d.path, b.line), func(t *testing.T) {
			t.Parallel()
			here := file.ReplaceAllStringFunc(line, func(name string) string {
				if _, ours := files[filepath.Base(name)]; ours {
					return filepath.Base(name)
				}
				return name
			})
			cmd := exec.CommandContext(wait.Context(t, time.Minute), "bash", "-c", harmless+here+"; exit $failed")
			cmd.Dir = dir
			cmd.Env = []string{
				"PATH=" + strings.Join(programs, ":"), "BROKERS=localhost:9092", "KAFKA=localhost:9092",
				"DATABASE_URL=" + database, "DB=" + database, "ADMIN_URL=" + database,
				"REGISTRY_URL=http://localhost:8081",
				"AWS_EC2_METADATA_DISABLED=true", "AWS_ACCESS_KEY_ID=test", "AWS_SECRET_ACCESS_KEY=test",
			}
			if said, err := cmd.CombinedOutput(); err != nil {
				t.Errorf("%s: %v\n%s", line, err, said)
			}
		})
	}
	n := 0
	for _, d := range documents(t) {
		for _, b := range d.blocks {
			switch b.language {
			case "text": // what a program prints
			case "properties": // options in a file
				name := fmt.Sprintf("options-%d", n)
				if err := os.WriteFile(filepath.Join(dir, name), []byte(b.text), 0o600); err != nil {
					t.Fatal(err)
				}
				try(d, b, "outbox-relay -config "+name)
				n++
			default:
				for _, line := range commandLines(b.text) {
					try(d, b, line)
					n++
				}
			}
		}
	}
	if n < 25 {
		t.Errorf("only %d command lines found", n)
	}
}
