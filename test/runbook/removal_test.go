package runbook_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/replication/start"
	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
)

const (
	// remainsSQL lists what the removal script is to remove.
	remainsSQL = `SELECT concat_ws(' ', (SELECT string_agg(slot_name, ' ' ORDER BY slot_name) FROM pg_replication_slots),
		(SELECT 'publication' FROM pg_publication), (SELECT 'role' FROM pg_roles WHERE rolname = 'outbox_relay'),
		(SELECT string_agg(tablename, ' ' ORDER BY tablename) FROM pg_tables WHERE tablename ~ '^outbox_(relay|pruner)'),
		nullif(obj_description('outbox'::regclass, 'pg_class'), ''))`
	noRelaySessionsSQL = `SELECT NOT EXISTS (SELECT FROM pg_stat_activity WHERE usename = 'outbox_relay')`
)

const (
	removal     = "Removing the relay"
	unknownSlot = "no relay in this database has this slot.name"
)

// removalBlock returns the block of the removal recipe that has a variable, and sets variables, each as name=value.
func removalBlock(t *testing.T, variable string, values ...string) string {
	t.Helper()
	blocks := pageSection(t, "recipes.md", removal).blocks
	script := blocks[slices.IndexFunc(blocks, func(b block) bool { return strings.Contains(b.text, "-v "+variable+"=") })].text
	for _, value := range values {
		name, _, _ := strings.Cut(value, "=")
		script = strings.Replace(script, "-v "+name+"=outbox_relay", "-v "+value, 1)
	}
	return script
}

// removalScript returns the script that drops the slot and the state of a slot.name.
func removalScript(t *testing.T, slot string) string {
	t.Helper()
	return removalBlock(t, "slot", "slot="+slot)
}

func requireRemovalStops(t *testing.T, d *deployment.Deployment, slot, reason string) {
	t.Helper()
	before := deployment.Query[string](d, remainsSQL)
	output, code := d.Shell(removalScript(t, slot))
	if after := deployment.Query[string](d, remainsSQL); code == 0 || after != before {
		t.Fatalf("exit code %d, and %q became %q\n%s", code, before, after, output)
	}
	requireWords(t, output, reason)
}

func TestRemovalOfRelayWithAnotherName(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("long_", 12)
	for name, c := range map[string]struct {
		slot, mode string
		leftovers  []string // further slots of the relay
	}{
		"streaming":           {"shop_relay", "replication", []string{start.MarkerName("shop_relay"), "shop_relay_0_of_2"}},
		"polling":             {"shop_relay", "polling", []string{"shop_relay"}},
		"name of full length": {long, "replication", []string{start.MarkerName(long)}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := deployment.Recommended(t, deployment.Config{FakeKafka: true, Options: []string{"slot.name=" + c.slot, "mode=" + c.mode}})
			relay := d.Relay().Streaming(t)
			d.Await(`SELECT bool_and(mode = $1 AND owner IS NOT NULL) FROM outbox_relay`, c.mode)
			requireRemovalStops(t, d, c.slot, "still running")
			requireRemovalStops(t, d, "outbox_relay", "still running")
			relay.Stop(t)
			d.Await(noRelaySessionsSQL)
			for _, slot := range append(c.leftovers, "unrelated") {
				d.Exec(`SELECT pg_create_logical_replication_slot($1, 'pgoutput')`, slot)
			}
			requireRemovalStops(t, d, "outbox_relay", unknownSlot)
			requireRemovalStops(t, d, "unrelated", unknownSlot)

			d.MustShell(removalScript(t, c.slot) + removalBlock(t, "publication"))
			if left := deployment.Query[string](d, remainsSQL); left != "unrelated" {
				t.Errorf("%q remains, want only the unrelated slot", left)
			}
		})
	}
}

func TestRemovalKeepsEvents(t *testing.T) {
	forBothWriters(t, func(t *testing.T, config deployment.Config) {
		config.FakeKafka = true
		o := newWriterOperator(t, config)
		accept := o.RejectRecords()
		o.AwaitWrites()
		o.StopWriting()
		o.requireDrainWaits()
		accept()
		o.visit(draining)
		o.pending = pageSection(t, "recipes.md", removal).blocks
		if audit := o.take(); !config.DeleteRows {
			o.MustShell(audit.text)
		}
		o.relay.Stop(t)
		o.Await(noRelaySessionsSQL)
		o.next()
		o.requireRemains("publication role")
		o.next()
		o.requireRemains("")
		o.take() // the dead-letter topic
		o.requireArrivedAlready()
	})
}

// A migrated relay has Debezium's names, and another connector shares its role and its publication.
func TestRemovalAfterMigration(t *testing.T) {
	t.Parallel()
	for name, setUp := range map[string]bool{"after -setup": true, "without a progress table": false} {
		t.Run(name, func(t *testing.T) {
			forBothWriters(t, func(t *testing.T, config deployment.Config) {
				config.FakeKafka = true
				if !setUp && !config.DeleteRows {
					config.Options = nil // slot recovery needs the setup
				}
				if !setUp {
					config.Options = append(config.Options, "progress.table=none")
				}
				config.Options = append(config.Options, "slot.name=debezium", "publication.name=dbz_publication", "database.user=Debezium")
				o := &operator{Deployment: deployment.New(t, config), t: t}
				o.Exec(`ALTER ROLE outbox_relay RENAME TO "Debezium"; ALTER PUBLICATION outbox_relay RENAME TO dbz_publication`)
				o.Exec(`SELECT pg_create_logical_replication_slot(name, 'pgoutput') FROM unnest('{debezium,orders}'::name[]) name`)
				if setUp {
					o.SetUp()
				}
				neighbor := o.Connect().Config()
				neighbor.User = "Debezium"
				conn, err := pgx.ConnectConfig(o.Context(), neighbor)
				o.must(err)
				defer func() { o.must(conn.Close(o.Context())) }()
				o.relay = o.Relay().Streaming(t)
				o.begin()

				o.StopWriting()
				o.MustShell(strings.Replace(findSection(t, draining).blocks[0].text, "'outbox_relay'", "'debezium'", 1))
				o.relay.Stop(t)
				o.Await(`SELECT NOT EXISTS (SELECT FROM pg_stat_activity WHERE application_name ~ '^outbox-')`)
				o.MustShell(removalBlock(t, "slot", "slot=debezium", "role=Debezium"))
				o.requireRemains("orders publication")
				_, err = conn.Exec(o.Context(), `SELECT pg_logical_slot_peek_binary_changes('orders', NULL, NULL,
					'proto_version', '1', 'publication_names', 'dbz_publication')`)
				o.must(err)
				o.requireArrivedAlready()

				o.MustShell(removalBlock(t, "publication", "publication=dbz_publication", "role=Debezium"))
				o.requireRemains("orders")
			})
		})
	}
}

func TestRemovalLeavesAnotherRelay(t *testing.T) {
	t.Parallel()
	o := newWriterOperator(t, deployment.Config{FakeKafka: true})
	second := []string{"-slot.name=second", "-publication.name=second", "-database.user=second", "-table.include.list=public.invoices"}
	o.SetUp(second...)
	relay := o.Relay(second...).Streaming(t)
	relay.AwaitSlot(t)
	relay.Stop(t)
	o.Await(`SELECT NOT EXISTS (SELECT FROM pg_stat_activity WHERE usename = 'second')`)
	before := deployment.Query[string](o.Deployment, `SELECT obj_description('outbox'::regclass, 'pg_class')`)

	o.MustShell(removalBlock(t, "slot", "slot=second", "role=second") + removalBlock(t, "publication", "publication=second", "role=second"))
	o.requireRemains("outbox_relay publication role outbox_pruner outbox_relay " + before)
	o.Await(`SELECT array_agg(name) = '{outbox_relay}' FROM outbox_relay`)
	o.RequireDelivered()
}

func (o *operator) requireRemains(want string) {
	o.t.Helper()
	if left := deployment.Query[string](o.Deployment, remainsSQL); left != want {
		o.t.Fatalf("%q remains, want %q", left, want)
	}
}
