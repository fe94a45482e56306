package setup_test

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

func TestPrintedSetupSeesAConcurrentInsertInASerializableDatabase(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		form, psql    string
		joins, adopts bool
	}{
		"script":                       {form: "plain"},
		"adoption":                     {form: "adopt", adopts: true},
		"migration of a further table": {form: "migration", psql: " -1 -f -", joins: true, adopts: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRig(t, debeziumOutbox)
			r.exec("ALTER DATABASE " + r.db.Name + " SET default_transaction_isolation = serializable")
			command := r.command + " -mode polling"
			if test.joins {
				r.mustShell(command + " -table.include.list public.first -print-ddl=migration" + toPSQL + test.psql)
				command += " -table.include.list public.first,public.outbox"
			}
			writer := r.db.Connect(t)
			if _, err := writer.Exec(t.Context(), "BEGIN; "+writeSQL("outbox", 1, 1)); err != nil {
				t.Fatal(err)
			}
			// A busy machine could reach the lock timeout.
			script := command + " -print-ddl=" + test.form + ` | sed "s/'2s'/'1min'/"` + toPSQL + test.psql
			var out string
			ended := make(chan error, 1)
			go func() {
				var err error
				out, err = r.shell(script)
				ended <- err
			}()
			r.await("the setup waits for the writer", `SELECT FROM pg_locks WHERE relation = 'outbox'::regclass AND NOT granted
				AND database = (SELECT oid FROM pg_database WHERE datname = current_database())`)
			if _, err := writer.Exec(t.Context(), "COMMIT"); err != nil {
				t.Fatal(err)
			}
			if err := <-ended; err != nil {
				t.Fatalf("%v:\n%s", err, out)
			}
			if test.adopts {
				r.start(command)
				r.awaitEvents(1, 1)
			} else if !strings.Contains(out, "1 existing rows") {
				t.Errorf("no warning about the row:\n%s", out)
			}
		})
	}
}

// Flyway and Atlas query in their transaction before they run a migration, which then cannot change the isolation level.
func TestMigrationNeedsReadCommittedOnlyIfItReadsTheOutbox(t *testing.T) {
	t.Parallel()
	const (
		withoutPosition = `CREATE TABLE outbox (id uuid PRIMARY KEY DEFAULT gen_random_uuid(), ` + columns + `)`
		withPosition    = withoutPosition + `; ALTER TABLE outbox ADD position bigserial`
		afterAQuery     = toPSQL + " -1 -c SELECT -f -"
	)
	for name, test := range map[string]struct {
		table, options string
		joins          bool // only then does it read the outbox
	}{
		"no position":       {table: withoutPosition},
		"no slot recovery":  {table: withPosition, options: " -slot.recover=false"},
		"existing position": {table: withPosition},
		"slot recovery":     {table: withoutPosition, options: " -slot.recover"},
		"polling":           {table: withoutPosition, options: " -mode polling"},
		"further table":     {table: withoutPosition, options: " -mode polling", joins: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRig(t, test.table)
			r.exec("ALTER DATABASE " + r.db.Name + " SET default_transaction_isolation = serializable")
			command := r.command + test.options
			if test.joins {
				r.mustShell(command + " -table.include.list public.first -print-ddl=migration" + afterAQuery)
				command += " -table.include.list public.first,public.outbox"
			}
			migrate := command + " -print-ddl=migration" + afterAQuery
			if test.joins {
				if out, err := r.shell(migrate); err == nil || !strings.Contains(out, "SET TRANSACTION ISOLATION LEVEL must be called before any query") {
					t.Fatalf("want the migration to fail at its SET TRANSACTION, got %v:\n%s", err, out)
				}
				migrate = `ADMIN_URL="$ADMIN_URL&` + advisedIsolationParameter(t) + `"; ` + migrate
			}
			r.mustShell(migrate)
			r.start(command)
			r.insert("outbox", 1, 1)
			r.awaitEvents(1, 1)
		})
	}
}

// advisedIsolationParameter returns what the manual adds to the URL of such a tool.
func advisedIsolationParameter(t *testing.T) string {
	t.Helper()
	page, err := os.ReadFile("../../docs/setup.md")
	if err != nil {
		t.Fatal(err)
	}
	advice := regexp.MustCompile("`(options=[^`]*default_transaction_isolation[^`]*)`").FindSubmatch(page)
	if advice == nil {
		t.Fatal("docs/setup.md does not say how to set the isolation level of a migration tool")
	}
	return string(advice[1])
}
