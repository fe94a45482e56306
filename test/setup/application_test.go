package setup_test

import (
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
)

func TestAnORMCanInsert(t *testing.T) {
	t.Parallel()
	insert := writeSQL("outbox", 1, 1) + " RETURNING *"
	withApplication := func(t *testing.T, ddl string) (*deployment, string) {
		d := newDeployment(t, newest(t), ddl)
		role := "app_" + d.db.Name
		d.exec("CREATE ROLE " + role)
		d.configure("setup.application.role=" + role)
		return d, role
	}
	t.Run("new outbox", func(t *testing.T) {
		t.Parallel()
		d, role := withApplication(t, "")
		d.setUp("", 0)
		d.exec("SET ROLE " + role + "; " + insert)
	})
	t.Run("new outbox with automatic row-level security", func(t *testing.T) {
		t.Parallel()
		d, role := withApplication(t, "")
		d.exec(`CREATE ROLE ` + d.db.Name + ` LOGIN REPLICATION BYPASSRLS;
			CREATE FUNCTION protect() RETURNS event_trigger LANGUAGE plpgsql
				AS 'BEGIN ALTER TABLE IF EXISTS public.outbox ENABLE ROW LEVEL SECURITY; END';
			CREATE EVENT TRIGGER protect ON ddl_command_end WHEN TAG IN ('CREATE TABLE') EXECUTE FUNCTION protect()`)
		d.setUp("", 0, "policy")
		d.exec("SET ROLE " + role + "; " + insert)
	})
	t.Run("existing outbox", func(t *testing.T) {
		t.Parallel()
		d, role := withApplication(t, debeziumOutbox)
		out := d.setUp("", 0, "RETURNING, as most ORMs do")
		d.await("the role cannot read the outbox", `SELECT WHERE NOT has_table_privilege('`+role+`', 'outbox', 'SELECT')`)
		d.runPrintedSQL(out)
		d.exec("SET ROLE " + role + "; " + insert)
	})
}

func TestStartupWarnsAboutALargeObjectPayload(t *testing.T) {
	t.Parallel()
	d := newDeployment(t, newest(t), strings.Replace(debeziumOutbox, "payload jsonb", "body oid", 1), "table.field.event.payload=body")
	d.setUp("", 0)
	if line := d.start(d.command).Await(t, 0, "the payload column refers to a large object"); !strings.Contains(line.Text, "@Lob") {
		t.Errorf("the warning has no remedy: %s", line.Text)
	}
}

func TestThePrintedInboxHasThePrunersIndex(t *testing.T) {
	t.Parallel()
	r := newRig(t, "")
	r.mustShell("outbox-relay -print-ddl=inbox" + toPSQL)
	r.exec(`INSERT INTO inbox VALUES ('billing', gen_random_uuid(), now() - interval '1 year')`)
	out := r.mustShell(proctest.Build(t, prunerPackage) + ` -database.url "$ADMIN_URL" -inbox.table public.inbox -once -web.listen-address 127.0.0.1:0`)
	if strings.Contains(out, "has no index") {
		t.Errorf("the pruner warns:\n%s", out)
	}
	r.await("the row is pruned", `SELECT FROM inbox HAVING count(*) = 0`)
}
