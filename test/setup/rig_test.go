package setup_test

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/printed"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/slotrow"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

const (
	timeout = time.Minute
	topic   = "outbox.event.order"
	toPSQL  = ` | psql "$ADMIN_URL" -v ON_ERROR_STOP=1`

	// leaveExistingRows is the option for a first start on a table that has rows.
	leaveExistingRows = " -snapshot.mode no_data"

	columns = `aggregatetype text DEFAULT 'order', aggregateid text DEFAULT '1', payload text`
)

// rig is a user's shell, with a database, an ordinary role and a broker. Role and slot are named like the database.
type rig struct {
	t       *testing.T
	db      *pgtest.DB
	brokers string
	env     []string
	command string // the relay with its connection options
}

func newRig(t *testing.T, ddl string) *rig {
	t.Helper()
	r := newShell(t, pgtest.NewDB(t))
	r.exec("CREATE ROLE " + r.db.Name + " LOGIN REPLICATION; " + ddl)
	return r
}

// newShell is newRig without the role.
func newShell(t *testing.T, db *pgtest.DB) *rig {
	t.Helper()
	r := &rig{t: t, db: db}
	r.brokers, _ = kafkatest.NewFake(t, 1, []string{topic, "outbox.event"}, kfake.NumBrokers(1))
	bin := t.TempDir()
	if err := os.Symlink(proctest.Build(t, procs.RelayPackage), filepath.Join(bin, "outbox-relay")); err != nil {
		t.Fatal(err)
	}
	r.env = []string{
		"PATH=" + bin + ":" + os.Getenv("PATH"),
		"ADMIN_URL=" + r.db.DSN,
		"DATABASE_URL=" + strings.Replace(r.db.DSN, "postgres@", r.db.Name+":hunter2@", 1),
	}
	r.command = `outbox-relay -database.url "$DATABASE_URL" -bootstrap.servers ` + r.brokers + " -slot.name " + r.db.Name
	return r
}

func (r *rig) exec(sql string) {
	r.t.Helper()
	r.db.Exec(r.t, sql)
}

// recordSlot lets the relay record its slot, in a database that the test has not set up.
func (r *rig) recordSlot() {
	r.t.Helper()
	r.exec(slotrow.SQL(r.db.Name))
}

// insert writes events whose payloads are the numbers from first to last.
func (r *rig) insert(table string, first, last int) {
	r.t.Helper()
	r.exec(fmt.Sprintf("INSERT INTO %s (payload) SELECT generate_series(%d, %d)", table, first, last))
}

func (r *rig) shell(script string) (string, error) {
	cmd := exec.CommandContext(wait.Context(r.t, timeout), "bash", "-o", "pipefail", "-c", script)
	cmd.Env = r.env
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func (r *rig) mustShell(script string) string {
	r.t.Helper()
	out, err := r.shell(script)
	if err != nil {
		r.t.Fatalf("%s: %v\n%s", script, err, out)
	}
	return out
}

type finding struct{ Check, Level, Message, Repair, Then string }

type report struct {
	ExitCode int `json:"exit_code"`
	Checks   []finding
}

// check runs -check and requires an exit code.
func (r *rig) check(command string, code int) (result report) {
	r.t.Helper()
	out := r.mustShell(command + " -check -check.format json || true")
	if err := json.Unmarshal([]byte(out), &result); err != nil || result.ExitCode != code || strings.Contains(out, "hunter2") {
		r.t.Fatalf("%s -check: want exit code %d and no password; %v\n%s", command, code, err, out)
	}
	return result
}

// find requires a database finding of a level.
func (r *rig) find(in report, name, level string) finding {
	r.t.Helper()
	i := slices.IndexFunc(in.Checks, func(f finding) bool { return f.Check == "postgresql."+name && f.Level == level })
	if i < 0 {
		r.t.Fatalf("no %s for %s in %+v", level, name, in)
	}
	return in.Checks[i]
}

// repair executes the repairs of one check, in order.
func (r *rig) repair(in report, name string) {
	r.t.Helper()
	for _, f := range in.Checks {
		switch {
		case f.Check != "postgresql."+name:
		case printed.RunsRelay(f.Repair):
			r.mustShell(f.Repair + ` || [ $? = 2 ]`) // it reports what the later repairs fix
		default:
			r.exec(f.Repair)
		}
	}
}

func (r *rig) start(command string) *proctest.Relay {
	r.t.Helper()
	words := strings.Split(strings.TrimSuffix(r.mustShell(`printf '%s\n' `+command), "\n"), "\n")
	return proctest.Launch(r.t, procs.Config{Args: words[1:]}).Streaming(r.t)
}

// awaitEvents requires the first deliveries of the payloads from first to last, in order.
func (r *rig) awaitEvents(first, last int) {
	r.t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(r.brokers), kgo.ConsumeTopics(topic, "outbox.event"))
	if err != nil {
		r.t.Fatal(err)
	}
	defer client.Close()
	for ctx := wait.Context(r.t, timeout); first <= last; {
		for _, record := range client.PollFetches(ctx).Records() {
			n, err := strconv.Atoi(string(record.Value))
			if err != nil || n > first && n <= last {
				r.t.Fatalf("got event %s, want %d", record.Value, first)
			}
			if n == first {
				first++
			}
		}
		if ctx.Err() != nil {
			r.t.Fatalf("event %d was not delivered", first)
		}
	}
}
