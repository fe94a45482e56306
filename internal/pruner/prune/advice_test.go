package prune_test

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/test/harness/need"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/printed"
)

// paste runs a script in psql, as an administrator who owns the tables and is no superuser. A test can call it once.
func (r *rig) paste(script string) {
	r.t.Helper()
	admin := "admin_" + r.db.Name
	r.exec(`CREATE ROLE ` + admin + ` LOGIN`)
	for _, table := range []string{"outbox", "outbox_relay", "outbox_pruner"} {
		r.exec(`ALTER TABLE ` + table + ` OWNER TO ` + admin)
	}
	psql := exec.CommandContext(r.ctx(), need.Tool(r.t, "psql"), "-Xq", "-v", "ON_ERROR_STOP=1", strings.Replace(r.db.DSN, "postgres@", admin+"@", 1))
	psql.Stdin = strings.NewReader(script)
	if output, err := psql.CombinedOutput(); err != nil || script == "" {
		r.t.Fatalf("the script %q fails: %v\n%s", script, err, output)
	}
}

func TestRemedyForInvalidStateKeepsUndeliveredRows(t *testing.T) {
	t.Parallel()
	r := keyedRig(t, "polling")
	r.writeKeys("a b")
	r.exec(`UPDATE outbox_pruner SET state = '[]'; UPDATE outbox_relay SET done = 0`)
	err := r.pass()
	r.refused(err, errclass.Human, "is invalid")
	r.paste(printed.SQL(t, err.Error()))
	r.refusedLate()
	r.want("1 2")
	r.exec(`UPDATE outbox_relay SET done = 2`)
	r.mustPass()
	r.want("")
}

func TestRemedyForWraparoundKeepsDeadLettersAndUndeliveredRows(t *testing.T) {
	t.Parallel()
	r := anyRig(t, pgtest.CreateDB(t, pgtest.NewSkippable(t)), keyedDDL)
	r.exec(progressDDL)
	r.exec(`INSERT INTO outbox_relay (name, outbox, mode, done, start_position) VALUES ($1, 'outbox', 'polling', 0, 0)`, r.slot)
	r.writeKeys("a b c d")
	r.addSecondRelay("outbox", 3)
	r.recordDeadLetters(r.slot, "{[2,3)}")
	r.skipTransactions()

	err := r.pass()
	r.refused(err, errclass.Human, "2^31", "-resend dead-letters")
	if len(printed.Read(t, err.Error()).All(printed.Statement)) > 0 {
		t.Errorf("the error offers SQL despite an open dead letter: %v", err)
	}
	r.exec(`UPDATE outbox_relay SET state = state - 'dead'`)
	err = r.pass()
	r.refused(err, errclass.Human, "2^31", "-verify")
	printed.Golden(t, "wraparound", strings.Replace(err.Error(), printed.SQL(t, err.Error()), "DELETE FROM the delivered old rows;", 1))
	r.paste(printed.SQL(t, err.Error()))
	r.want("4")

	r.exec(`UPDATE outbox_relay SET done = 4`)
	r.exec(printed.SQL(t, err.Error()))
	if err := r.pass(); err != nil {
		t.Error(err)
	}
}
