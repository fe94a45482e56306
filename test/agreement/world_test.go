package agreement_test

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

const (
	timeout    = time.Minute
	topic      = "outbox.event.order"
	configFile = "outbox.conf"
)

// history is what happened to a database before its damage.
type history int

const (
	untouched history = iota
	setUp             // -setup has run
	relayed           // and then a relay, which delivered an event and stopped
)

// state describes a database and the options of its relay. In its texts, $db is the name of the database and of the
// slot, and $relay, $pruner, $app, $owner and $other are roles. Only $app exists from the start.
type state struct {
	name    string
	since   int      // the oldest version of PostgreSQL that can have this state
	common  bool     // make test runs it
	alone   bool     // it changes the server's settings
	role    string   // replaces the relay's generated role name
	sql     []string // run by the superuser
	options []string // lines of the configuration file
	tables  []string // the outboxes; the default is public.outbox
	admin   string   // the role that runs the first -setup; the default is the superuser
	bin     string   // the directory of a release's programs; the default is the current ones

	history history
	pending bool           // an event is written after the history, before the damage
	damage  []string       // SQL that follows the history
	changes []string       // lines of the configuration file that follow the history
	prepare func(w *world) // follows the damage

	checkFirst bool // the operator starts with -check, not with -setup

	// The expectations of a named state.
	exit     int            // of the first -setup, unless checkFirst is set
	refuses  bool           // that -setup changes nothing
	says     []string       // in the output of the first command
	omits    []string       // not in that output
	quiet    bool           // that output has no warning
	decision []string       // options that the operator adds after that output, for a choice that no repair can make
	repeats  bool           // that output has SQL, after which it says to run -setup again
	stop     bool           // the state ends with the first command
	complete bool           // no message excuses a missing event
	finally  func(w *world) // runs while the relay works
	named    bool
}

// world is one state, built on a server, with its operator's shell.
type world struct {
	state
	t        *testing.T
	db       *pgtest.DB
	conn     *pgx.Conn // the superuser's
	names    *strings.Replacer
	dir      string
	env      []string
	args     []string // the relay's, including the options that repairs have added
	consumer *kgo.Client

	prunerOptions []string
	empty         bool // no event is written before the first command

	printed   strings.Builder // by the programs, since the history
	written   int             // events, whose payloads count from 1
	tableOf   map[int]string  // the outbox of each event
	records   []int           // the events as they arrived, including duplicates
	delivered map[int]bool
	excused   int // the oldest events, which a message has said would not be sent
	examined  int // bytes of printed that excused accounts for
}

func newWorld(t *testing.T, server *pgserver.Server, s state) *world {
	w := &world{state: s, t: t, db: pgtest.CreateDB(t, server), dir: t.TempDir(), delivered: map[int]bool{}, tableOf: map[int]string{}}
	name := w.db.Name
	w.names = strings.NewReplacer("$db", name, "$relay", cmp.Or(s.role, name+"_relay"), "$pruner", name+"_pruner",
		"$app", name+"_app", "$owner", name+"_owner", "$other", name+"_other")
	w.conn = w.db.Connect(t)
	if w.tables == nil {
		w.tables = []string{"public.outbox"}
	}
	w.env = []string{
		w.path(),
		"ADMIN_URL=" + w.db.DSN,
		"AWS_ACCESS_KEY_ID=test", "AWS_SECRET_ACCESS_KEY=test", "AWS_REGION=eu-west-1", "AWS_EC2_METADATA_DISABLED=true",
	}
	brokers, _ := kafkatest.NewFake(t, 1, []string{topic})
	var err error
	if w.consumer, err = kgo.NewClient(kgo.SeedBrokers(brokers), kgo.ConsumeTopics(topic)); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(w.consumer.Close)
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("the state: %s\nthe programs printed:\n%s", s.describe(), &w.printed)
		}
	})

	w.args = []string{"-config", configFile}
	w.configure("database.url="+w.url("$relay"), "bootstrap.servers="+brokers, "slot.name=$db", "setup.application.role=$app",
		"web.listen-address=127.0.0.1:0", "log.format=json", "retention=0s", "pause=0s")
	w.configure(s.options...)
	w.exec("CREATE ROLE $app LOGIN")
	w.exec(s.sql...)
	w.live()
	if s.pending {
		w.write("postgres")
	}
	w.exec(s.damage...)
	w.configure(s.changes...)
	if s.prepare != nil {
		s.prepare(w)
	}
	return w
}

// path returns the operator's variable PATH.
func (w *world) path() string {
	current := filepath.Dir(proctest.Build(w.t, procs.RelayPackage)) + ":" + filepath.Dir(proctest.Build(w.t, procs.PrunerPackage))
	return "PATH=" + cmp.Or(w.bin, current) + ":" + os.Getenv("PATH")
}

func (s *state) describe() string {
	return fmt.Sprintf("sql %q, options %q, admin %q, history %d, pending event: %t, damage %q, changed options %q, check first: %t",
		s.sql, s.options, s.admin, s.history, s.pending, s.damage, s.changes, s.checkFirst)
}

// checkpointedSQL is true once a stream has stored its progress.
const checkpointedSQL = `SELECT bool_and(mode = 'replication' AND NOT fresh AND (name LIKE '%:slot' OR state ? 'publications'))
	AND ` + pgtest.StreamedPastSwitchSQL + ` FROM outbox_relay`

// live goes through the state's history.
func (w *world) live() {
	if w.history == untouched {
		return
	}
	if out, code := w.setup(""); code != 0 {
		w.t.Fatalf("the history's -setup exits with %d:\n%s", code, out)
	}
	if w.history == relayed {
		running := w.launch()
		if result := w.observe(running, nil); !result.works {
			w.t.Fatalf("the history's relay does not work: %+v", result)
		}
		if !w.polls() {
			w.await(checkpointedSQL)
		}
		running.Stop(w.t)
		w.awaitIdleSlot()
	}
	w.printed.Reset()
	w.excused, w.examined = 0, 0
}

func (w *world) polls() bool { return strings.Contains(strings.Join(w.options, "\n"), "mode=polling") }

func (w *world) file() string { return filepath.Join(w.dir, configFile) }

// configure adds lines to the configuration file, each of which replaces an earlier one for its option.
func (w *world) configure(lines ...string) {
	before, _ := os.ReadFile(w.file()) // it is missing at first
	all := strings.Split(strings.TrimSpace(string(before)), "\n")
	for _, line := range lines {
		option, _, _ := strings.Cut(line, "=")
		for i := range all {
			if strings.HasPrefix(all[i], option+"=") {
				all[i] = ""
			}
		}
		all = append(all, w.names.Replace(line))
	}
	if err := os.WriteFile(w.file(), []byte(strings.Join(all, "\n")+"\n"), 0o600); err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) url(role string) string {
	at, err := url.Parse(w.db.DSN)
	if err != nil {
		w.t.Fatal(err)
	}
	at.User = url.User(w.names.Replace(role))
	return at.String()
}

func (w *world) exec(statements ...string) {
	w.t.Helper()
	for _, sql := range statements {
		if _, err := w.conn.Exec(wait.Context(w.t, timeout), w.names.Replace(sql)); err != nil {
			w.t.Fatalf("%s: %v", sql, err)
		}
	}
}

func (w *world) holds(sql string) (holds bool) {
	w.t.Helper()
	if err := w.conn.QueryRow(wait.Context(w.t, timeout), w.names.Replace(sql)).Scan(&holds); err != nil {
		w.t.Fatalf("%s: %v", sql, err)
	}
	return holds
}

func (w *world) require(sql string) {
	w.t.Helper()
	if !w.holds(sql) {
		w.t.Errorf("false: %s", sql)
	}
}

func (w *world) await(sql string) {
	w.t.Helper()
	wait.Until(w.t, timeout, sql, func(context.Context) error {
		if !w.holds(sql) {
			return os.ErrNotExist
		}
		return nil
	})
}

func (w *world) awaitIdleSlot() {
	w.await(`SELECT NOT EXISTS (SELECT FROM pg_replication_slots WHERE database = current_database() AND active)`)
}

// write commits one event to each outbox that exists, and returns their numbers.
func (w *world) write(role string) (events []int) {
	w.t.Helper()
	w.noteDisclaimers()
	for _, table := range w.tables {
		if !w.holds("SELECT to_regclass('" + table + "') IS NOT NULL") {
			continue
		}
		w.written++
		w.tableOf[w.written] = table
		w.exec(fmt.Sprintf(`BEGIN; SET LOCAL ROLE %s; INSERT INTO %s (aggregatetype, aggregateid, type, payload) VALUES ('order', '1', 'Placed', '%d'); COMMIT`,
			role, table, w.written))
		events = append(events, w.written)
	}
	return events
}

// arrived reports whether the broker has all of the events.
func (w *world) arrived(events []int) bool {
	for _, record := range w.consumer.PollFetches(nil).Records() { //nolint:staticcheck // a nil context does not wait
		n, err := strconv.Atoi(string(record.Value))
		if err != nil {
			w.t.Fatalf("unexpected record %q", record.Value)
		}
		w.delivered[n] = true
		w.records = append(w.records, n)
	}
	for _, n := range events {
		if !w.delivered[n] {
			return false
		}
	}
	return true
}

// run runs a program from the operator's PATH, and returns its output and exit code.
func (w *world) run(stdin string, command ...string) (string, int) {
	w.t.Helper()
	cmd := exec.CommandContext(wait.Context(w.t, timeout), "env", command...)
	cmd.Env, cmd.Dir, cmd.Stdin = w.env, w.dir, strings.NewReader(stdin)
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() < 0 {
		w.t.Fatalf("%q: %v\n%s", command, err, out)
	}
	return string(out), cmd.ProcessState.ExitCode()
}

func (w *world) relayCommand(args ...string) (string, int) {
	w.t.Helper()
	return w.run("", append(append([]string{"outbox-relay"}, w.args...), args...)...)
}

func (w *world) setup(admin string) (string, int) {
	w.t.Helper()
	out, code := w.relayCommand("-setup", "-setup.url", w.url(cmp.Or(admin, "postgres")))
	fmt.Fprintf(&w.printed, "-setup (exit code %d):\n%s", code, out)
	if w.chooseSnapshotMode(out) {
		again, code := w.setup(admin)
		return out + again, code
	}
	return out, code
}

// psql runs a script as the superuser, and stops at its first error.
func (w *world) psql(script string, options ...string) {
	w.t.Helper()
	if out, code := w.run(script, append([]string{"psql", "-Xq", "-v", "ON_ERROR_STOP=1", "-d", w.db.DSN, "-f", "-"}, options...)...); code != 0 {
		w.t.Fatalf("the printed SQL fails:\n%s\n%s", script, out)
	} else {
		w.printed.WriteString(out)
	}
}

// catalog summarizes everything that -setup may change.
func (w *world) catalog() (summary string) {
	w.t.Helper()
	err := w.conn.QueryRow(w.t.Context(), `SELECT concat_ws(E'\n',
		(SELECT string_agg(concat_ws(' ', oid::regclass, relnatts, relacl, relrowsecurity, obj_description(oid, 'pg_class')), E'\n' ORDER BY oid)
			FROM pg_class WHERE oid >= 16384 AND relpersistence <> 't'),
		(SELECT string_agg(concat_ws(' ', nspname, nspacl), E'\n' ORDER BY oid) FROM pg_namespace WHERE nspname !~ '^pg_'),
		(SELECT string_agg(concat_ws(' ', rolname, rolreplication, rolbypassrls), E'\n' ORDER BY oid) FROM pg_roles WHERE starts_with(rolname, current_database())),
		(SELECT string_agg(concat_ws(' ', pubname, schemaname, tablename), E'\n' ORDER BY pubname, schemaname, tablename) FROM pg_publication_tables),
		(SELECT count(*) FROM pg_policy), (SELECT datacl FROM pg_database WHERE datname = current_database()))`).Scan(&summary)
	if err != nil {
		w.t.Fatal(err)
	}
	return summary
}
