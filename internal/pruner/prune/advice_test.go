package prune_test

import (
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/outbox-relay/outbox-relay/replication"
	"github.com/outbox-relay/outbox-relay/test/harness/need"
	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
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
	r.refused(err, replication.Human, "is invalid")
	r.paste(printed.SQL(t, err.Error()))
	r.refusedLate()
	r.want("1 2")
	r.exec(`UPDATE outbox_relay SET done = 2`)
	r.mustPass()
	r.want("")
}

// skipTransactions moves the rig's own server more than 2^31 transactions ahead.
func (r *rig) skipTransactions() {
	r.t.Helper()
	const next = "2148532224" // 2^31 + 2^20, the start of a segment of pg_xact
	server := r.db.Server
	r.exec(`VACUUM FREEZE`)
	account, err := pgserver.Credential()
	if err == nil {
		err = server.Stop(r.ctx(), pgserver.Fast)
	}
	if err != nil {
		r.t.Fatal(err)
	}
	reset := exec.CommandContext(r.ctx(), filepath.Join(server.Binaries().Dir, "pg_resetwal"), "-x", next, "-u", next, server.DataDir())
	reset.Dir, reset.SysProcAttr = server.DataDir(), &syscall.SysProcAttr{Credential: account}
	if output, err := reset.CombinedOutput(); err != nil {
		r.t.Fatalf("pg_resetwal: %v\n%s", err, output)
	}
	if err := server.Start(r.ctx()); err != nil {
		r.t.Fatal(err)
	}
	r.conn = r.db.Connect(r.t)
}

func TestRemedyForWraparoundKeepsDeadLettersAndUndeliveredRows(t *testing.T) {
	t.Parallel()
	server := pgtest.New(t, pgserver.Config{Settings: map[string]string{"autovacuum": "off"}})
	if _, err := exec.LookPath(filepath.Join(server.Binaries().Dir, "pg_resetwal")); err != nil {
		t.Skip("this build of PostgreSQL has no pg_resetwal")
	}
	r := anyRig(t, pgtest.CreateDB(t, server), keyedDDL)
	r.exec(progressDDL)
	r.exec(`INSERT INTO outbox_relay (name, outbox, mode, done, start_position) VALUES ($1, 'outbox', 'polling', 0, 0)`, r.slot)
	r.writeKeys("a b c d")
	r.addSecondRelay("outbox", 3)
	r.recordDeadLetters(r.slot, "{[2,3)}")
	r.skipTransactions()

	err := r.pass()
	r.refused(err, replication.Human, "2^31", "-resend dead-letters")
	if len(printed.Read(t, err.Error()).All(printed.Statement)) > 0 {
		t.Errorf("the error offers SQL despite an open dead letter: %v", err)
	}
	r.exec(`UPDATE outbox_relay SET state = state - 'dead'`)
	err = r.pass()
	r.refused(err, replication.Human, "2^31", "-verify")
	printed.Golden(t, "wraparound", strings.Replace(err.Error(), printed.SQL(t, err.Error()), "DELETE FROM the delivered old rows;", 1))
	r.paste(printed.SQL(t, err.Error()))
	r.want("4")

	r.exec(`UPDATE outbox_relay SET done = 4`)
	r.exec(printed.SQL(t, err.Error()))
	if err := r.pass(); err != nil {
		t.Error(err)
	}
}
