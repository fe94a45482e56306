package setup_test

import (
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
)

// outboxNamed creates a table for deployment.write.
func outboxNamed(name string) string {
	return strings.Replace(debeziumOutbox, "outbox", name, 1)
}

// relayBesideOwnTables runs each command on an outbox whose lists also match the progress table and the pruner's table.
func (d *deployment) relayBesideOwnTables(outbox string) {
	d.t.Helper()
	d.setUp("", 0)
	for _, f := range d.check(d.command, 0).Checks {
		if f.Level != "ok" && strings.HasPrefix(f.Check, "postgresql.table") {
			d.t.Errorf("-check reports %+v", f)
		}
	}
	if ddl := d.mustShell(d.command + " -print-ddl"); strings.Contains(ddl, "outbox_pruner") {
		d.t.Errorf("-print-ddl sets up the pruner's table:\n%s", ddl)
	}
	running := d.start(d.command)
	d.write(outbox, 1, 2)
	d.awaitEvents(1, 2)
	// The pruner's first pass inserts a row into its table, which a publication of all tables streams.
	d.mustShell(proctest.Build(d.t, prunerPackage) + " -once -web.listen-address 127.0.0.1:0 -config " + d.file)
	d.write(outbox, 3, 3)
	d.awaitEvents(1, 3)
	running.Stop(d.t)
	d.mustShell(d.command + " -verify true")
	d.mustShell(d.command + " -resend true -resend.confirm")
}

func TestPatternLeavesOutOwnTables(t *testing.T) {
	t.Parallel()
	d := newDeployment(t, newest(t), outboxNamed("outbox_orders")+"; ALTER TABLE outbox_orders ADD position bigserial", "table.include.list=public.outbox_.*")
	d.relayBesideOwnTables("outbox_orders")
}

func TestOtherListsLeaveOutOwnTables(t *testing.T) {
	t.Parallel()
	const pattern = "table.include.list=public.outbox_.*\n"
	for name, tt := range map[string]struct{ sql, options string }{
		"polling":               {options: pattern + "mode=polling"},
		"without slot recovery": {options: pattern + "slot.recover=false"},
		"every table":           {options: "table.include.list=.*\nslot.recover=true"},
		"anchored upper case":   {options: `table.include.list=^PUBLIC\.OUTBOX_\w+$`},
		"schema list":           {options: "schema.include.list=public\npruner.table.include.list=public.outbox_orders"},
		"exclude list":          {options: "table.exclude.list=public.other\npruner.table.include.list=public.outbox_orders"},
		"configured names":      {options: "table.include.list=.*\nslot.recover=true\nprogress.table=cdc.\"Progress\"\nstate.table=public.outbox_state"},
		"publication of all":    {sql: "CREATE PUBLICATION outbox_relay FOR ALL TABLES", options: pattern + "slot.recover=true\nslot.create=true"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := newDeployment(t, newest(t), outboxNamed("outbox_orders"), tt.options)
			d.exec(tt.sql)
			d.relayBesideOwnTables("outbox_orders")
		})
	}
}

func TestOutboxWithTheNameOfAnOwnTableIsRelayed(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		table, options string
		setUp          bool
	}{
		"pruner table's name":    {table: "outbox_pruner"},
		"renamed progress table": {table: "outbox_relay", options: "progress.table=public.outbox_progress\nmode=polling", setUp: true},
		"renamed pruner's table": {table: "outbox_pruner", options: "state.table=public.outbox_state\nslot.recover=true", setUp: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			// The second outbox would let a relay that overlooks the first one start.
			d := newDeployment(t, newest(t), outboxNamed(tt.table)+";"+outboxNamed("outbox_orders"), "table.include.list=public.outbox_.*", tt.options)
			if tt.setUp {
				d.setUp("", 0)
			} else {
				d.exec("CREATE ROLE " + d.db.Name + " LOGIN REPLICATION IN ROLE " + d.admin)
				d.configure("slot.create=true\nprogress.table=none")
			}
			d.start(d.command)
			d.write(tt.table, 1, 2)
			d.awaitEvents(1, 2)
		})
	}
}
