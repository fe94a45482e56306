package prune_test

import (
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/internal/pruner/prune"
	"github.com/outbox-relay/outbox-relay/internal/setup/report"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

// A managed service's administrator owns the database and may create roles, but cannot give the optional grants.
func TestSetupSQLRepeatsWithoutASuperuser(t *testing.T) {
	t.Parallel()
	db := pgtest.NewDB(t)
	r := &rig{t: t, db: db, conn: db.Connect(t), slot: "relay", log: &buffer{}}
	admin, role := "admin_"+db.Name, "pruner_"+db.Name
	r.exec(`CREATE ROLE ` + admin + ` LOGIN CREATEROLE IN ROLE pg_monitor`)
	r.exec(`ALTER DATABASE ` + db.Name + ` OWNER TO ` + admin + `; ALTER SCHEMA public OWNER TO ` + admin)
	r.exec(`SET ROLE ` + admin + `; ` + progressDDL)

	config, err := pgx.ParseConfig(db.DSN)
	if err != nil {
		t.Fatal(err)
	}
	var warnings string
	config.User, config.OnNotice = admin, func(_ *pgconn.PgConn, n *pgconn.Notice) { warnings += n.Message + "\n" }
	conn, err := pgx.ConnectConfig(r.ctx(), config)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close(r.ctx()) //nolint:errcheck // the test is over
	cfg := r.config(matching(t, tenants))
	for tenant := 1; tenant <= 2; tenant++ {
		r.addTenants(tenant, tenant, pollTenant)
		if _, err := conn.Exec(r.ctx(), cfg.SetupSQL(role)); err != nil {
			t.Fatalf("run %d: %v", tenant, err)
		}
	}
	if !strings.Contains(warnings, "skipped an optional grant") {
		t.Errorf("no warning about the optional grants:\n%s", warnings)
	}
	if err := r.pass(matching(t, tenants), func(c *prune.Config) { c.Connect = r.dial(role) }); err != nil {
		t.Fatal(err)
	}
	if n := one[int](r, `SELECT (SELECT count(*) FROM tenant_1.outbox) + (SELECT count(*) FROM tenant_2.outbox)`); n != 0 {
		t.Errorf("%d rows are left", n)
	}
}

// Each repair that the check prints is executed, until it has no more. The pruner then works.
func TestCheckRepairs(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]string{ // ROLE stands for the pruner's
		"no privileges":      `REVOKE ALL ON outbox, outbox_pruner FROM ROLE; ` + progressDDL,
		"read-only state":    `REVOKE UPDATE ON outbox_pruner FROM ROLE`,
		"no state table":     `DROP TABLE outbox_pruner`,
		"row-level security": `ALTER TABLE outbox ENABLE ROW LEVEL SECURITY`,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRig(t, tableDDL)
			r.createSlot(r.slot)
			name, role := r.role()
			r.exec(strings.ReplaceAll(fault, "ROLE", name))
			if code := prune.Check(r.ctx(), r.config(role)).ExitCode; code != 2 {
				t.Errorf("exit code %d, want 2", code)
			}
			for range 4 {
				for _, finding := range prune.Check(r.ctx(), r.config(role)).Checks {
					r.exec(finding.Repair)
				}
			}
			for _, finding := range prune.Check(r.ctx(), r.config(role)).Checks {
				if finding.Level != report.OK {
					t.Errorf("after the repairs: %+v", finding)
				}
			}
			if one[bool](r, `SELECT EXISTS (SELECT FROM outbox_pruner)`) {
				t.Error("the check wrote the state")
			}
			r.mustPass(role)
			r.insert(1)
			r.mustPass(role)
			r.want("")
		})
	}
}

func TestNamesStayNamesInTheSetupSQL(t *testing.T) {
	t.Parallel()
	const tags = "$role$ $tables$ $grant$ $optional$ $$"
	r := newRig(t, tableDDL)
	role := r.db.Name + tags
	cfg := r.config(matching(t, tenants))
	cfg.Matching.Payload, cfg.Progress.Table.Table, cfg.Progress.Column = tags, tags, tags
	r.exec(progress.CreateSQL(cfg.Progress.Table))
	r.exec(cfg.SetupSQL(role))
	if !one[bool](r, `SELECT has_table_privilege($1, $2::text, 'SELECT')`, role, cfg.Progress.Table.SQL()) {
		t.Error("the role cannot read the progress table")
	}
}
