package setup_test

import (
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/outboxtest"
)

func TestMigrationIsACompleteSetup(t *testing.T) {
	t.Parallel()
	r := newRig(t, "")
	command := r.command + " -mode polling"
	sql := outboxtest.MigrationSQL(t, map[string]string{"mode": "polling", "slot.name": r.db.Name, "database.user": r.db.Name})
	if printed := r.mustShell(command + " -print-ddl=migration 2>/dev/null"); printed != sql || strings.Count(sql, "\n") > 40 {
		t.Fatalf("want the same SQL of at most 40 lines, got:\n%s\nand:\n%s", printed, sql)
	}
	r.exec("BEGIN; " + sql + "COMMIT")
	r.exec(`INSERT INTO outbox (aggregatetype, aggregateid, type, payload) VALUES ('order', '1', 'Placed', '1')`)
	if out := r.mustShell(command + ` -setup -setup.url "$ADMIN_URL"`); !strings.Contains(out, "nothing was changed") {
		t.Errorf("-setup found work after the migration:\n%s", out)
	}
	r.start(command)
	r.awaitEvents(1, 1)
}

func TestMigrationOfASecondTenant(t *testing.T) {
	t.Parallel()
	d := newDeployment(t, newest(t), "")
	d.command += " -table.include.list a.outbox"
	d.setUp("", 0)
	d.startUntilStreaming().Stop(t)
	d.command += ",b.outbox"
	d.mustShell(d.command + " -print-ddl=migration" + toPSQL + " -1 -f -")
	d.write("b.outbox", 1, 2)
	d.start(d.command)
	d.awaitEvents(1, 2)

	out, err := d.shell("outbox-relay -slot.name billing -table.include.list billing.outbox -print-ddl=migration" + toPSQL + " -1 -f -")
	if err == nil || !strings.Contains(out, "belongs to another relay") {
		t.Errorf("another service's migration joins this relay's publication: %v\n%s", err, out)
	}
}
