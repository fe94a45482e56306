package setup_test

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/pooler"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// buildSpySQL records the lock_timeout of each concurrent index build. Such a build is outside any transaction, so that is the session's value.
const buildSpySQL = `CREATE TABLE builds (lock_timeout text);
	CREATE FUNCTION record_build() RETURNS event_trigger LANGUAGE plpgsql AS $$ BEGIN
		INSERT INTO public.builds SELECT current_setting('lock_timeout') WHERE current_query() LIKE '%INDEX CONCURRENTLY%';
	END $$;
	CREATE EVENT TRIGGER record_build ON ddl_command_end WHEN TAG IN ('CREATE INDEX') EXECUTE FUNCTION record_build()`

func TestOnlyADirectSessionOfTheSetupGetsALockTimeout(t *testing.T) {
	t.Parallel()
	for pooled, want := range map[bool]string{false: "1min", true: "0"} {
		t.Run(fmt.Sprintf("pooled %t", pooled), func(t *testing.T) {
			t.Parallel()
			r := newRig(t, `CREATE TABLE outbox (`+paddedColumns+`, position bigserial)`+onePerPage)
			r.insert("outbox", 1, largeRows)
			r.exec(buildSpySQL)
			if pooled {
				r.env = append(r.env, "ADMIN_URL="+pooler.Start(t, r.db.Server)(r.db.Name))
			}
			r.mustShell(r.command + leaveExistingRows + ` -mode polling -setup.url "$ADMIN_URL" -setup`)
			if got := pgtest.Lines(t, r.db, `SELECT lock_timeout FROM builds`); !slices.Equal(got, []string{want}) {
				t.Errorf("the index was built with lock_timeout %q, want %s", got, want)
			}
		})
	}
}

func TestLockTimeoutOfThePrintedScript(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		firstSQL    string
		edit        string
		pooled      bool
		lockTimeout string
	}{
		"unnamed client":            {lockTimeout: "1min"},
		"client that names itself":  {firstSQL: "SET application_name = 'migrations';", lockTimeout: "1min"},
		"pooled, edited as advised": {edit: ` | sed '/^--.*transaction pooler, delete/{n;d}'`, pooled: true, lockTimeout: "0"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRig(t, `CREATE TABLE outbox (`+paddedColumns+`, position bigserial)`)
			r.exec(buildSpySQL)
			r.env = append(r.env, "PGAPPNAME=")
			if test.pooled {
				r.env = append(r.env, "ADMIN_URL="+pooler.Start(t, r.db.Server)(r.db.Name))
			}
			const lastSQL = "CREATE TABLE afterwards AS SELECT current_setting('lock_timeout');"
			r.mustShell(fmt.Sprintf("{ echo %q && %s -mode polling -print-ddl && echo %q; }", test.firstSQL, r.command, lastSQL) + test.edit + toPSQL)
			if got := pgtest.Lines(t, r.db, `TABLE builds`); !slices.Equal(got, []string{test.lockTimeout}) {
				t.Errorf("the index was built with lock_timeout %q, want %s", got, test.lockTimeout)
			}
			if got := pgtest.Lines(t, r.db, `TABLE afterwards`); !slices.Equal(got, []string{"0"}) {
				t.Errorf("the script left lock_timeout at %q", got)
			}
		})
	}
}

func TestLoginThatPgBouncerRejects(t *testing.T) {
	t.Parallel()
	const hint = "auth_file"
	for _, method := range []string{"scram-sha-256", "md5", "trust"} {
		t.Run(method, func(t *testing.T) {
			t.Parallel()
			r := newShell(t, pgtest.NewDB(t))
			dsn := pooler.StartWithoutUsers(t, r.db.Server, method)(r.db.Name)
			dsn = strings.Replace(dsn, "postgres@", r.db.Name+":hunter2@", 1)
			r.env = append(r.env, "DATABASE_URL="+dsn)
			out := r.mustShell(r.command + ` -mode polling -setup.url "$ADMIN_URL" -setup`)
			if !strings.Contains(out, hint) || strings.Contains(out, "pg_hba.conf") {
				t.Errorf("-setup does not point at the pooler's user list:\n%s", out)
			}
			relay := proctest.Launch(t, procs.Config{Args: []string{"-mode", "polling", "-database.url", dsn, "-bootstrap.servers", r.brokers}}).Listening(t)
			relay.AwaitRed(t, timeout, hint)
			wait.Until(t, timeout, "the relay retries with the reason auth", func(context.Context) error {
				if !repeatedAuthFailures.MatchString(relay.Get(t, "/metrics")) {
					return errors.New("fewer than two such retries")
				}
				return nil
			})
		})
	}
}

var repeatedAuthFailures = regexp.MustCompile(`outbox_relay_reconnects_total\{.*reason="auth".*\} ([2-9]|\d\d)`)
