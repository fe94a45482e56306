package scaling_test

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// terminal has the files and variables that the page assumes.
type terminal struct {
	first  *relay // outbox.conf and ADMIN_URL
	second *relay // second.conf and SECOND_URL
}

func (r *relay) terminal() terminal { return terminal{first: r, second: r} }

// try runs a script with the relays' current options, and stops at its first failure.
func (term terminal) try(script string) (output string, err error) {
	f, server := term.first.fleet, term.first.db.Server
	f.t.Helper()
	proctest.Build(f.t, procs.PrunerPackage)
	programs := filepath.Dir(proctest.Build(f.t, procs.RelayPackage))
	cmd := exec.CommandContext(f.context(), "bash", "-euo", "pipefail", "-c", script)
	cmd.Dir, cmd.WaitDelay = f.t.TempDir(), 10*time.Second
	cmd.Env = []string{
		"PATH=" + programs + ":" + server.Binaries().Dir + ":" + os.Getenv("PATH"),
		"ADMIN_URL=" + term.first.db.DSN,
		"SECOND_URL=" + term.second.db.DSN,
		"PGHOST=127.0.0.1",
		fmt.Sprint("PGPORT=", server.Port()),
	}
	term.first.writeConfig(filepath.Join(cmd.Dir, "outbox.conf"))
	term.second.writeConfig(filepath.Join(cmd.Dir, "second.conf"))
	out, err := cmd.CombinedOutput()
	f.t.Logf("$ %.160s\n%s", script, out)
	return string(out), err
}

func (term terminal) run(script string) (output string) {
	t := term.first.fleet.t
	t.Helper()
	output, err := term.try(script)
	must(t, err)
	return output
}

// follow runs a block of the manual. See snippet.text for the edits.
func (term terminal) follow(s snippet, edits ...string) (output string) {
	t := term.first.fleet.t
	t.Helper()
	return term.run(s.text(t, edits...))
}

// requirePruning runs the relay's own pruner until it has deleted the oldest row of a table.
func (r *relay) requirePruning(table string) {
	t := r.fleet.t
	t.Helper()
	oldestSQL := `SELECT coalesce(min(position), 0)::text FROM ` + table
	oldest := r.db.query(oldestSQL)
	wait.Until(t, proctest.Patience, "the pruner deletes from "+table, func(context.Context) error {
		if log := r.terminal().run("outbox-pruner -config outbox.conf -once"); strings.Contains(log, "pruner.slot.name") {
			t.Fatal("the pruner advises listing a relay that does not read its tables")
		}
		if r.db.query(oldestSQL) == oldest {
			return fmt.Errorf("position %s remains", oldest)
		}
		return nil
	})
}
