package setup_test

import (
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

const (
	unusedPruner = "warning  outbox-pruner has not run on this outbox yet, and would not work"
	// prunerHasRun leaves the trace of a pruner's pass.
	prunerHasRun = `INSERT INTO outbox_pruner (name, state) VALUES ('public.outbox', '{}')`
	// asRelay makes -setup log in as the relay's role.
	asRelay = "env -u OUTBOX_RELAY_SETUP_URL "
)

func TestSetupFailsForThePrunerOnlyOnceItHasRun(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ name, ddl, cause string }{
		{"row-level security", debeziumOutbox + `; ALTER TABLE outbox ENABLE ROW LEVEL SECURITY`, "BYPASSRLS"},
		{"no replica identity", strings.Replace(debeziumOutbox, "PRIMARY KEY", "", 1) + `; CREATE PUBLICATION outbox_relay FOR TABLE outbox`, "REPLICA IDENTITY"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			d := newDeployment(t, newest(t), c.ddl)
			if strings.Contains(c.ddl, "PUBLICATION") {
				d.exec(`SELECT pg_create_logical_replication_slot(current_database(), 'pgoutput')`)
			}
			d.setUp("", 0, unusedPruner, c.cause)
			d.exec(`INSERT INTO outbox_pruner (name, state) VALUES ('billing.outbox', '{}')`) // another service's pruner
			d.setUp("", 0, unusedPruner, c.cause)
			d.exec(prunerHasRun)
			d.setUp("", 2, c.cause)
		})
	}
}

func TestSetupAsTheRelaysRoleWarnsAboutOptionalGrants(t *testing.T) {
	t.Parallel()
	d := newDeployment(t, newest(t), "")
	relay, pruner := d.db.Name, d.db.Name+"_pruner"
	d.configure("pruner.database.user=" + pruner)
	d.setUp("", 0)
	d.command = asRelay + d.command

	// PostgreSQL answers this grant with a warning, because the relay's role has another privilege on the table.
	d.exec("REVOKE DELETE ON outbox FROM " + pruner)
	d.setUp("", 0, unusedPruner, "grant DELETE on public.outbox")
	d.exec(prunerHasRun)
	d.setUp("", 2, "grant DELETE on public.outbox")

	d.exec("GRANT DELETE ON outbox TO " + pruner + "; REVOKE ALL ON outbox_pruner FROM " + relay)
	d.setUp("", 0, "warning  the relay cannot report the pruner's last pass", "grant SELECT on public.outbox_pruner", unchanged)
}

func TestSetupWarnsAboutAMissingInbox(t *testing.T) {
	t.Parallel()
	d := newDeployment(t, newest(t), "", "inbox.table=public.inbox")
	const warning = "warning  inbox.table: public.inbox does not exist"
	d.setUp("", 0, warning)
	d.exec(prunerHasRun)
	d.setUp("", 0, warning)
	d.asAdmin(`CREATE TABLE inbox (id uuid PRIMARY KEY, processed_at timestamptz NOT NULL)`)
	if out := d.setUp("", 0, "grant SELECT, DELETE on public.inbox"); strings.Contains(out, "warning") {
		t.Errorf("the advice leaves a warning:\n%s", out)
	}
}

func TestSetupFailsOnlyForAConfiguredPassword(t *testing.T) {
	t.Parallel()
	server := pgtest.New(t, pgserver.Config{Major: pgtest.MajorSince(t, 16), Password: "superuser"})
	d := newDeployment(t, server, "")
	d.configure("pruner.database.user="+d.db.Name+"_pruner", "pruner.database.password=secret")
	d.setUp("", 0)

	withoutPassword := strings.Replace(d.url(d.db.Name, ""), ":@", "@", 1)
	d.env = append(d.env, "PGPASSWORD="+adminPassword)
	if out := d.setUp("-database.url '"+withoutPassword+"'", 0, "warning  the relay's login was not tested"); strings.Contains(out, `\password`) {
		t.Errorf("the setup offers to change a password that it does not know:\n%s", out)
	}
	d.setUp("-database.url '"+d.url(d.db.Name, "wrong")+"'", 2, "if another service uses this one, configure a new role name", `\password`)

	d.exec("ALTER ROLE " + d.db.Name + "_pruner PASSWORD 'changed'")
	d.setUp("", 0, unusedPruner, `\password`)
	d.exec(prunerHasRun)
	d.setUp("", 2, "the pruner cannot log in")
}
