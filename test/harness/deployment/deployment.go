// Package deployment runs a complete installation for one test: its own PostgreSQL server, the
// documented roles and configuration files, topics, an application that writes, and the real
// programs. Every name in the database is the default one.
//
// A trigger copies each outbox row to a ledger, so delivery can be judged after rows were deleted.
package deployment

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/faultproxy"
	"github.com/outbox-relay/outbox-relay/test/harness/judge"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkaserver"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
	"github.com/outbox-relay/outbox-relay/test/harness/load"
	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// Timeout bounds every wait.
const Timeout = proctest.Patience

// Columns are those of Debezium's outbox table, without its primary key.
const Columns = `id uuid NOT NULL, aggregatetype varchar(255) NOT NULL, aggregateid varchar(255) NOT NULL, type varchar(255) NOT NULL, payload jsonb`

const (
	database     = "postgres"
	partitions   = 3
	relayConfig  = "outbox-relay.conf"
	prunerConfig = "outbox-pruner.conf"
	sharedConfig = "outbox.conf"
)

// Config describes a deployment. The zero value is one outbox on the default server.
type Config struct {
	Server pgserver.Config
	// Schemas each have a table named outbox, with its own writers and topic. The default is public.
	Schemas []string
	// Table is the SQL that creates the table outbox. It runs once in each schema.
	Table string
	// Options are added to the relay's configuration file, each as name=value.
	Options []string
	// MaxRows bounds the rows of one transaction. The default is 5.
	MaxRows int
	// DeleteRows makes the application delete each row in the transaction that inserts it. Under a publication
	// that includes deletes, Table needs a primary key.
	DeleteRows bool
	// FakeKafka replaces the shared broker with an in-process one, for SetKafkaDown.
	FakeKafka bool
	// Kafka replaces the shared broker with a cluster of the test's own.
	Kafka *kafkaserver.Cluster
	// Rejects matches the functions that the server rejects from the start. See pgtest.DB.RejectFunctions.
	Rejects string
	// IgnoreValues is for converters that do not send the payload's text as it is.
	IgnoreValues bool
}

// Deployment is one installation. Its methods fail the test on any error.
type Deployment struct {
	// Server is the current primary.
	Server *pgserver.Server
	// Dir holds the configuration files, and is the programs' working directory.
	Dir string
	// Consumer reads all outbox topics.
	Consumer *judge.Consumer

	t         *testing.T
	config    Config
	prefix    string // of the aggregate types
	relayLink *faultproxy.Proxy
	appLink   *faultproxy.Proxy
	kafka     brokers
	app       application

	relayConfig  string // file names in Dir
	prunerConfig string
}

// Recommended returns the installation that the manual recommends: one file, outbox.conf, for both programs, and a
// database that -setup has prepared. Without Config.Table, -setup also creates the outboxes, so slot recovery is on.
func Recommended(t *testing.T, config Config) *Deployment {
	t.Helper()
	d := withSharedConfig(t, config)
	d.SetUp()
	d.createLedger()
	return d
}

// BeforeSetup is Recommended before -setup has run: the database has only Config.Table.
func BeforeSetup(t *testing.T, config Config) *Deployment {
	t.Helper()
	d := withSharedConfig(t, config)
	d.createLedger()
	return d
}

func withSharedConfig(t *testing.T, config Config) *Deployment {
	t.Helper()
	d := newDeployment(t, config)
	d.relayConfig, d.prunerConfig = sharedConfig, sharedConfig
	options := d.relayOptions()
	for _, option := range prunerOptions {
		options = append(options, "pruner."+option)
	}
	d.writeConfig(sharedConfig, append(options, config.Options...))
	d.createSchemas()
	return d
}

// New returns an installation that was prepared by hand, as before -setup existed: Debezium's table, the relay's role,
// the publication, and a file for each program, outbox-relay.conf and outbox-pruner.conf.
func New(t *testing.T, config Config) *Deployment {
	t.Helper()
	config.Table = cmp.Or(config.Table, `CREATE TABLE outbox (`+Columns+`, PRIMARY KEY (id))`)
	d := newDeployment(t, config)
	d.relayConfig, d.prunerConfig = relayConfig, prunerConfig
	d.writeConfig(relayConfig, append(d.relayOptions(), config.Options...))
	d.writeConfig(prunerConfig, append([]string{"database.url=" + dsn("outbox_pruner", d.relayLink, nil), d.tableOption()}, prunerOptions...))
	d.createSchemas()
	d.createLedger()
	d.Exec(`CREATE ROLE outbox_relay LOGIN REPLICATION;
		CREATE PUBLICATION outbox_relay FOR TABLE ` + strings.Join(d.tables(), ", ") + ` WITH (publish_via_partition_root = true)`)
	return d
}

// newDeployment starts the servers and creates the topics.
func newDeployment(t *testing.T, config Config) *Deployment {
	t.Helper()
	if config.Schemas == nil {
		config.Schemas = []string{"public"}
	}
	d := &Deployment{t: t, config: config, Dir: t.TempDir(), prefix: kafkatest.UniquePrefix(t)}
	d.Server = pgtest.New(t, config.Server)
	if config.Rejects != "" {
		DB(d.Server).RejectFunctions(t, config.Rejects)
	}
	d.relayLink, d.appLink = faultproxy.New(t, address(d.Server)), faultproxy.New(t, address(d.Server))
	d.startKafka()
	return d
}

var prunerOptions = []string{"web.listen-address=127.0.0.1:0", "retention=0s", "pause=1ms"}

func (d *Deployment) relayOptions() []string {
	return []string{
		"database.url=" + dsn("outbox_relay", d.relayLink, nil),
		"bootstrap.servers=" + d.kafka.bootstrap,
		"web.listen-address=127.0.0.1:0",
		"lease.duration=3s",
		d.tableOption(),
	}
}

func (d *Deployment) tableOption() string {
	return "table.include.list=" + strings.Join(d.tables(), ",")
}

func address(server *pgserver.Server) string { return fmt.Sprintf("127.0.0.1:%d", server.Port()) }

func dsn(role string, link *faultproxy.Proxy, parameters url.Values) string {
	return strings.TrimSuffix(fmt.Sprintf("postgres://%s@%s/%s?sslmode=disable&%s", role, link.Addr(), database, parameters.Encode()), "&")
}

func (d *Deployment) tables() (names []string) {
	for _, schema := range d.config.Schemas {
		names = append(names, schema+".outbox")
	}
	return names
}

// AggregateType is the type of all events in a schema's table.
func (d *Deployment) AggregateType(schema string) string { return d.prefix + schema }

// Topic receives the events of a schema's table.
func (d *Deployment) Topic(schema string) string { return load.Topic(d.AggregateType(schema)) }

func (d *Deployment) createSchemas() {
	d.t.Helper()
	for _, schema := range d.config.Schemas {
		d.Exec(fmt.Sprintf(`CREATE SCHEMA IF NOT EXISTS %[1]s; SET search_path = %[1]s; %[2]s`, schema, d.config.Table))
	}
}

func (d *Deployment) createLedger() {
	d.t.Helper()
	sql := ledgerSQL
	for _, table := range d.tables() {
		sql += `; CREATE TRIGGER ledger AFTER INSERT ON ` + table + ` FOR EACH ROW EXECUTE FUNCTION audit.append()`
	}
	d.Exec(sql)
}

func (d *Deployment) writeConfig(name string, lines []string) {
	d.t.Helper()
	if err := os.WriteFile(filepath.Join(d.Dir, name), []byte(strings.Join(lines, "\n")+"\n"), 0o600); err != nil {
		d.t.Fatal(err)
	}
}

// Context ends with the test, or after Timeout.
func (d *Deployment) Context() context.Context { return wait.Context(d.t, Timeout) }

// Env is the environment that the manuals assume: the programs on the PATH, and ADMIN_URL.
func (d *Deployment) Env() []string {
	d.t.Helper()
	proctest.Build(d.t, procs.PrunerPackage)
	programs := filepath.Dir(proctest.Build(d.t, procs.RelayPackage))
	return []string{"PATH=" + programs + ":" + os.Getenv("PATH"), "ADMIN_URL=" + d.AdminURL()}
}

// Shell runs a script in Dir, stops at its first failure, and returns its output and exit code.
func (d *Deployment) Shell(script string) (output string, code int) {
	d.t.Helper()
	env := d.Env()
	cmd := exec.CommandContext(d.Context(), "bash", "-euo", "pipefail", "-c", script)
	var out bytes.Buffer
	cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr, cmd.WaitDelay = d.Dir, env, &out, &out, Timeout/10
	if err := cmd.Run(); err != nil && cmd.ProcessState.ExitCode() < 0 {
		d.t.Fatalf("%s: %v\n%s", script, err, &out)
	}
	return out.String(), cmd.ProcessState.ExitCode()
}

// MustShell is Shell for a script that must succeed.
func (d *Deployment) MustShell(script string) (output string) {
	d.t.Helper()
	output, code := d.Shell(script)
	if code != 0 {
		d.t.Fatalf("exit code %d from %s\n%s", code, script, output)
	}
	return output
}

// SetUp runs -setup as the superuser, and returns its output.
func (d *Deployment) SetUp(args ...string) (output string) {
	d.t.Helper()
	return d.MustShell(`OUTBOX_RELAY_SETUP_URL="$ADMIN_URL" outbox-relay -config ` + d.relayConfig + " -setup " + strings.Join(args, " "))
}

const applySQL = ` | psql "$ADMIN_URL" -X -q -v ON_ERROR_STOP=1`

// ApplyDDL runs the relay's setup SQL for the configured options, as the superuser.
func (d *Deployment) ApplyDDL(args ...string) {
	d.t.Helper()
	d.MustShell("outbox-relay -config " + d.relayConfig + " -print-ddl " + strings.Join(args, " ") + applySQL)
}

// SetUpPruner runs the pruner's setup SQL.
func (d *Deployment) SetUpPruner() {
	d.t.Helper()
	d.MustShell("outbox-pruner -config " + d.prunerConfig + " -print-sql" + applySQL)
}

// Relay starts the relay with its configuration file, and waits for nothing.
func (d *Deployment) Relay(args ...string) *proctest.Relay {
	d.t.Helper()
	return proctest.Launch(d.t, procs.Config{Dir: d.Dir, Args: append([]string{"-config", d.relayConfig}, args...)})
}

// Pruner starts the pruner with its configuration file, and waits for nothing.
func (d *Deployment) Pruner(args ...string) *procs.Proc {
	d.t.Helper()
	path := proctest.Build(d.t, procs.PrunerPackage)
	return proctest.StartProgram(d.t, procs.Config{Path: path, Dir: d.Dir, Args: append([]string{"-config", d.prunerConfig}, args...)})
}
