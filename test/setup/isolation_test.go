package setup_test

import (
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
