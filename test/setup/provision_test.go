package setup_test

import (
	"context"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

const (
	relayPassword = "rel@y 'pässword'"
	adminPassword = "admin-password"
	unchanged     = "nothing was changed"
	prunerPackage = "github.com/outbox-relay/outbox-relay/cmd/outbox-pruner"
)

// deployment is a rig with one configuration file, and a database whose owner is no superuser.
// The relay's role does not exist yet.
type deployment struct {
	*rig
	file  string
	admin string // role
}

func newDeployment(t *testing.T, server *pgserver.Server, ddl string, lines ...string) *deployment {
	t.Helper()
	r := newShell(t, pgtest.CreateDB(t, server))
	d := &deployment{rig: r, file: filepath.Join(t.TempDir(), "outbox.conf"), admin: "admin_" + r.db.Name}
	r.exec(fmt.Sprintf(`SET log_statement = none; CREATE ROLE %[1]s LOGIN CREATEROLE REPLICATION PASSWORD '%[3]s'; ALTER DATABASE %[2]s OWNER TO %[1]s`,
		d.admin, r.db.Name, adminPassword))
	d.asAdmin(ddl)
	d.configure(append([]string{"database.url=" + d.url(r.db.Name, relayPassword), "bootstrap.servers=" + r.brokers, "slot.name=" + r.db.Name}, lines...)...)
	r.env = append(r.env, "OUTBOX_RELAY_SETUP_URL="+d.url(d.admin, adminPassword))
	r.command = "outbox-relay -config " + d.file
	return d
}

// newest is a server on which an administrator who is no superuser can grant REPLICATION.
func newest(t *testing.T) *pgserver.Server { return pgtest.SharedSince(t, 16) }

func (d *deployment) url(user, password string) string {
	at, err := url.Parse(d.db.DSN)
	if err != nil {
		d.t.Fatal(err)
	}
	at.User = url.UserPassword(user, password)
	return at.String()
}

func (d *deployment) asAdmin(sql string) {
	d.t.Helper()
	d.exec("SET ROLE " + d.admin + "; " + sql)
}

// configure appends to the configuration file.
func (d *deployment) configure(lines ...string) {
	d.t.Helper()
	before, _ := os.ReadFile(d.file) // it is missing at first
	if err := os.WriteFile(d.file, append(before, strings.Join(lines, "\n")+"\n"...), 0o600); err != nil {
		d.t.Fatal(err)
	}
}

// setUp runs -setup, and requires an exit code and phrases in its output.
func (d *deployment) setUp(options string, code int, phrases ...string) string {
	d.t.Helper()
	out := d.mustShell(d.command + " -setup " + options + "; echo exit code $?.")
	for _, phrase := range append(phrases, fmt.Sprintf("exit code %d.", code)) {
		if !strings.Contains(out, phrase) {
			d.t.Fatalf("the output lacks %q:\n%s", phrase, out)
		}
	}
	return out
}

// write inserts events into a table that -setup created, or one like it.
func (d *deployment) write(table string, first, last int) {
	d.t.Helper()
	d.exec(writeSQL(table, first, last))
}

func writeSQL(table string, first, last int) string {
	return fmt.Sprintf(`INSERT INTO %s (aggregatetype, aggregateid, type, payload) SELECT 'order', '1', 'Placed', to_jsonb(n) FROM generate_series(%d, %d) n`,
		table, first, last)
}

const debeziumOutbox = `CREATE TABLE outbox (id uuid PRIMARY KEY DEFAULT gen_random_uuid(), aggregatetype text, aggregateid text, type text, payload jsonb)`

// await waits until a query returns a row.
func (r *rig) await(what, sql string) {
	r.t.Helper()
	conn := r.db.Connect(r.t)
	wait.Until(r.t, timeout, what, func(ctx context.Context) error { return conn.QueryRow(ctx, sql).Scan() })
}

func (r *rig) dropSlot() {
	r.t.Helper()
	r.await("the slot is dropped", `SELECT FROM pg_drop_replication_slot(current_database())`)
}

// startUntilStreaming runs a relay until its slot has taken over from the polling of a first start.
func (d *deployment) startUntilStreaming() *proctest.Relay {
	d.t.Helper()
	running := d.start(d.command)
	d.await("the relay streams", `SELECT FROM outbox_relay, pg_replication_slots WHERE slot_name = current_database() AND active
		HAVING bool_and(mode = 'replication' AND NOT fresh)`)
	return running
}

func TestThreeCommands(t *testing.T) {
	t.Parallel()
	server := pgtest.New(t, pgserver.Config{
		Major: pgtest.MajorSince(t, 16), Password: "superuser", Settings: map[string]string{"log_statement": "all"},
	})
	t.Cleanup(func() {
		log := server.LogTail(1 << 20)
		if !strings.Contains(log, "ALTER ROLE") {
			t.Error("the server did not log the setup")
		}
		for _, secret := range []string{"pässword", "SCRAM-SHA-256$"} {
			if strings.Contains(log, secret) {
				t.Errorf("the server's log contains %q", secret)
			}
		}
	})
	for name, tt := range map[string]struct{ ddl, line string }{
		"new outbox":                {},
		"new outbox polled":         {line: "mode=polling"},
		"existing outbox":           {debeziumOutbox, "slot.recover=true"},
		"existing outbox polled":    {debeziumOutbox, "mode=polling"},
		"existing identity column":  {debeziumOutbox + "; ALTER TABLE outbox ADD n bigserial", "table.field.position=n"},
		"separate role for pruning": {line: "pruner.database.user=pruner\npruner.database.password=other pässword"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := newDeployment(t, server, tt.ddl, "retention=1ms", tt.line)
			application := "app_" + d.db.Name
			d.exec("CREATE ROLE " + application)
			d.configure("setup.application.role=" + application)
			if out := d.setUp("", 0, "create role "+d.db.Name); strings.Contains(out, "pässword") || strings.Contains(out, adminPassword) || strings.Contains(out, "cannot log in") {
				t.Errorf("unexpected output:\n%s", out)
			}
			d.exec("SET ROLE " + application + "; " + writeSQL("outbox", 1, 3))
			d.setUp("", 0, unchanged)
			d.check(d.command, 0)

			if tt.line != "mode=polling" {
				running := d.startUntilStreaming()
				d.awaitEvents(1, 3)
				running.Stop(t)
				d.dropSlot()
			}
			d.write("outbox", 4, 6)
			d.setUp("", 0, unchanged)
			d.start(d.command)
			d.awaitEvents(1, 6)

			proctest.StartProgram(t, procs.Config{
				Path: proctest.Build(t, prunerPackage),
				Args: []string{"-config", d.file, "-interval", "1s", "-web.listen-address", "127.0.0.1:0"},
			})
			d.await("the rows are pruned", `SELECT FROM outbox HAVING count(*) <= 1`) // the newest row stays as the anchor
		})
	}
}

func TestSetupNeverHidesALostSlot(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct{ ddl, damage, options string }{
		"no position column":        {ddl: debeziumOutbox},
		"position added afterwards": {ddl: debeziumOutbox, options: "-slot.recover"},
		"publication dropped too":   {ddl: debeziumOutbox, damage: "DROP PUBLICATION outbox_relay"},
		"progress table dropped":    {damage: "DROP TABLE outbox_relay"},
		"progress rows deleted":     {damage: "DELETE FROM outbox_relay"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := newDeployment(t, newest(t), tt.ddl)
			d.setUp("", 0)
			running := d.startUntilStreaming()
			d.write("outbox", 1, 2)
			d.awaitEvents(1, 2)
			running.Stop(t)
			d.dropSlot()
			d.write("outbox", 3, 4)
			d.asAdmin(tt.damage)
			for range 2 {
				d.setUp(tt.options, 2, "does not replace a slot", "does not exist")
			}
			proctest.Launch(t, procs.Config{Args: []string{"-config", d.file}}).MustEnd(t, 3, "does not exist")
		})
	}
}

func TestSetupAddsAColumnOnlyWhenAsked(t *testing.T) {
	t.Parallel()
	d := newDeployment(t, newest(t), debeziumOutbox+"; ALTER TABLE outbox ADD n bigserial")
	const hasPosition = `SELECT FROM pg_attribute WHERE attrelid = 'outbox'::regclass AND attname = 'position'`
	d.setUp("", 0, "create the progress table", "slot recovery is off", "table.field.position=n")
	d.await("no column was added", `SELECT WHERE NOT EXISTS (`+hasPosition+`)`)
	d.setUp("", 0, unchanged)
	d.setUp("-slot.recover", 0, "RETURNING *", "add the column position")
	d.await("the column was added", hasPosition)
}

func TestSetupLocks(t *testing.T) {
	t.Parallel()
	hold := func(d *deployment, sql string) (release func()) {
		conn := d.db.Connect(d.t)
		if _, err := conn.Exec(d.t.Context(), "BEGIN; "+sql); err != nil {
			d.t.Fatal(err)
		}
		return func() {
			if _, err := conn.Exec(d.t.Context(), "ROLLBACK"); err != nil {
				d.t.Fatal(err)
			}
		}
	}
	t.Run("none without work", func(t *testing.T) {
		t.Parallel()
		d := newDeployment(t, newest(t), debeziumOutbox, "slot.recover=true")
		script := d.command + " -print-ddl" + toPSQL
		d.setUp("", 0)
		release := hold(d, "LOCK outbox, outbox_pruner; LOCK outbox_relay IN EXCLUSIVE MODE")
		d.setUp("", 0, unchanged, "is locked")
		release()
		hold(d, "LOCK outbox, outbox_relay IN ROW EXCLUSIVE MODE")
		d.mustShell(script)
	})
	t.Run("bounded wait", func(t *testing.T) {
		t.Parallel()
		d := newDeployment(t, newest(t), debeziumOutbox, "slot.recover=true")
		release := hold(d, "SELECT FROM outbox")
		d.setUp("", 1, "run -setup again")
		release()
		d.setUp("", 0)
		d.write("outbox", 1, 2)
		d.start(d.command)
		d.awaitEvents(1, 2)
	})
	t.Run("concurrent runs", func(t *testing.T) {
		t.Parallel()
		d := newDeployment(t, newest(t), "")
		out := d.mustShell("for i in 1 2 3 4; do (" + d.command + " -setup; echo exit code $?) & done; wait")
		if strings.Count(out, "exit code 0") != 4 || strings.Count(out, "create the outbox") != 1 {
			t.Errorf("want four successes and one table:\n%s", out)
		}
	})
}

func TestSetupKeepsAnExistingPassword(t *testing.T) {
	t.Parallel()
	d := newDeployment(t, newest(t), "")
	d.asAdmin("CREATE ROLE " + d.db.Name + " LOGIN PASSWORD 'md5" + strings.Repeat("0", 32) + "'")
	d.setUp("", 0, "REPLICATION")
	d.await("the password is unchanged", `SELECT FROM pg_authid WHERE rolname = current_database() AND rolpassword LIKE 'md5000%' AND rolreplication`)
}

func TestSetupNamesWhatOnlyTheOperatorCanDo(t *testing.T) {
	t.Parallel()
	server := pgtest.New(t, pgserver.Config{Major: min(pgtest.Shared(t).Major(), 18), Settings: map[string]string{"wal_level": "replica"}})
	d := newDeployment(t, server, "")
	d.exec("ALTER ROLE " + d.admin + " NOREPLICATION; GRANT CREATE ON SCHEMA public TO " + d.admin)
	d.setUp("", 2, "create the outbox", "create publication", "ALTER SYSTEM SET wal_level", `ALTER ROLE "`+d.db.Name+`" REPLICATION`)
	d.setUp("-mode polling", 0, unchanged)
}

func TestSetupRejectsBeforeAnyChange(t *testing.T) {
	t.Parallel()
	d := newDeployment(t, newest(t), "CREATE TABLE outbox_events (id uuid)")
	for options, want := range map[string]string{
		"":                                  "has public.outbox_events",
		"-table.include.list outbox_events": "write public.outbox_events",
		"-table.include.list 'tenant_.*[.]outbox'":                          "no table matches",
		"-table.include.list public.o -setup.application.role nobody":       `role "nobody" does not exist`,
		"-setup.url " + strings.Replace(d.db.DSN, d.db.Name, "postgres", 1): `names database "postgres"`,
		"-setup.url 'postgres://admin:hunter2@[/'":                          "setup.url",
		"-check": "cannot be combined",
	} {
		if out := d.setUp(options, 2, want); strings.Contains(out, "hunter2") || strings.Contains(out, "done  ") {
			t.Errorf("%s: unexpected output:\n%s", options, out)
		}
	}
}

func TestSetupIndexesALargeTableConcurrently(t *testing.T) {
	t.Parallel()
	d := newDeployment(t, newest(t), debeziumOutbox+`; ALTER TABLE outbox ADD position bigserial; ALTER TABLE outbox SET (fillfactor = 10);
		INSERT INTO outbox (payload) SELECT to_jsonb(repeat('x', 800)) FROM generate_series(1, 1100)`, "snapshot.mode=no_data")
	d.setUp("", 0, "concurrently", "1100 existing rows")
	d.exec(`UPDATE pg_index SET indisvalid = false WHERE indexrelid = 'outbox_position_idx'::regclass`) // as after an interrupted build
	d.setUp("", 0, "concurrently")
	d.await("there is one valid index", `SELECT FROM pg_index WHERE indrelid = 'outbox'::regclass AND NOT indisprimary HAVING count(*) = 1 AND bool_and(indisvalid)`)
}

func TestSetupNamesTheAdministratorsURL(t *testing.T) {
	t.Parallel()
	d := newDeployment(t, newest(t), "")
	for _, script := range []string{
		"env -u OUTBOX_RELAY_SETUP_URL " + d.command + " -setup",
		d.command + " -setup -setup.url " + d.url("nobody", "wrong"),
	} {
		if out, err := d.shell(script); err == nil || !strings.Contains(out, "OUTBOX_RELAY_SETUP_URL") || strings.Contains(out, "outbox-relay -setup") {
			t.Errorf("%s: %v\n%s", script, err, out)
		}
	}
}
