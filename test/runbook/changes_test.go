package runbook_test

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/need"
	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

func upgradeBinaries(t *testing.T, major int) pgserver.Binaries {
	t.Helper()
	need.FullSuite(t, "pg_upgrade")
	binaries, err := pgserver.FindComplete(wait.Context(t, 10*time.Minute), major)
	if err != nil {
		t.Fatal(err)
	}
	return binaries
}

func TestMajorUpgradeSteps(t *testing.T) {
	forBothWriters(t, func(t *testing.T, config deployment.Config) {
		from, to := pgtest.UpgradeBinaries(t, 15, 18)
		config.Server.Binaries, config.FakeKafka = &from, true
		o := newWriterOperator(t, config)
		o.followUpgradeSteps(func() {
			o.must(o.Server.Stop(o.Context(), pgserver.Fast))
			o.must(o.Server.Upgrade(o.Context(), to))
			o.must(o.Server.Start(o.Context()))
		})
	})
}

// The relay has run with slot recovery, and gets the options for such writers only when the steps mention them.
func TestUpgradeStepsAroundDumpAndRestore(t *testing.T) {
	t.Parallel()
	binaries := upgradeBinaries(t, 15)
	server := pgserver.Config{Binaries: &binaries, OwnIdentity: true}
	o := &operator{Deployment: deployment.Recommended(t, deployment.Config{Server: server, FakeKafka: true, DeleteRows: true}), t: t}
	o.relay = o.Relay().Streaming(t)
	o.relay.AwaitSlot(t)
	o.begin()
	o.Await(`SELECT doubt IS NOT NULL FROM outbox_relay`)
	o.writeFile("options", findSection(t, deletingWriters).blocks[0].text)
	o.MustShell("cat options >> " + sharedConfig)

	target := pgtest.New(t, server)
	o.followUpgradeSteps(func() {
		deployment.DB(target).Exec(t, `CREATE ROLE outbox_relay LOGIN REPLICATION`)
		o.MustShell(fmt.Sprintf(`%q "$ADMIN_URL" | psql -Xq -v ON_ERROR_STOP=1 %q`, filepath.Join(binaries.Dir, "pg_dump"), deployment.DB(target).DSN))
		o.SwitchTo(target)
	})
}

func (o *operator) followUpgradeSteps(change func()) {
	o.t.Helper()
	o.pending = pageSection(o.t, "postgresql.md", "Before a major upgrade").blocks
	o.StopWriting()
	o.visit(draining)
	o.relay.Stop(o.t)
	o.Await(`SELECT NOT active FROM pg_replication_slots`)
	o.next() // drop the slot
	change()
	o.delaySlotCreation()
	o.next() // returns at "streaming"
	o.StartWriting()
	o.AwaitDelivery()

	o.relay.AwaitSlot(o.t)
	o.restartRelay()
	o.RequireDelivered()
}

// delaySlotCreation keeps a transaction open for a while, so that writers which start too early have no slot.
func (o *operator) delaySlotCreation() {
	o.t.Helper()
	conn, ctx := o.Connect(), o.Context()
	_, err := conn.Exec(ctx, `BEGIN; SELECT pg_current_xact_id()`)
	o.must(err)
	ended := make(chan error, 1)
	go func() {
		_, err := conn.Exec(context.WithoutCancel(ctx), `SELECT pg_sleep(3); COMMIT`)
		ended <- err
	}()
	o.t.Cleanup(func() { o.must(<-ended) })
}

// The writers keep running through a crash of the primary.
func TestFailoverSlotSteps(t *testing.T) {
	forBothWriters(t, func(t *testing.T, config deployment.Config) {
		blocks := pageSection(t, "postgresql.md", "Failover slots").blocks
		primary, secondary := serverSettings(blocks[0].text, "primary"), serverSettings(blocks[0].text, "standby")
		config.Server.Major, config.FakeKafka = pgtest.MajorSince(t, 17), true
		config.Options = append(config.Options, "slot.failover=true")
		o := &operator{Deployment: deployment.Recommended(t, config), t: t}
		standby := o.startStandby(primary["synchronized_standby_slots"], secondary)
		for name, value := range primary {
			o.Exec(fmt.Sprintf(`ALTER SYSTEM SET %s = '%s'`, name, value))
		}
		o.Exec(`SELECT pg_reload_conf()`)
		o.relay = o.Relay().Streaming(t)
		o.begin()
		wait.Until(t, deployment.Timeout, "the standby has a usable copy of the slot", func(context.Context) error {
			o.Exec(`SELECT pg_log_standby_snapshot()`) // PostgreSQL would do this only every 15 seconds
			copies := o.MustShell(fmt.Sprintf("psql -XAt %q <<'SQL'\n%sSQL", deployment.DB(standby).DSN, blocks[1].text))
			if !strings.Contains(copies, "outbox_relay|t|t") {
				return errors.New(copies)
			}
			return nil
		})

		o.Outage(func() { // so that the slot has unsent events
			o.must(o.Server.Kill())
			deployment.DB(standby).Exec(t, `SELECT pg_promote()`)
			o.SwitchTo(standby)
		})
		o.Exec(`ALTER SYSTEM SET synchronized_standby_slots = ''`)
		o.Exec(`SELECT pg_reload_conf()`)
		o.RequireDelivered()
	})
}

// serverSettings returns the lines of a postgresql.conf whose comment begins with the server's role.
func serverSettings(conf, role string) map[string]string {
	settings := map[string]string{}
	for _, line := range regexp.MustCompile(`(\w+) = '?(\w+)'? +# `+role).FindAllStringSubmatch(conf, -1) {
		settings[line[1]] = line[2]
	}
	return settings
}

func (o *operator) startStandby(slot string, settings map[string]string) *pgserver.Server {
	o.t.Helper()
	o.Exec(`SELECT pg_create_physical_replication_slot($1, true)`, slot)
	o.must(o.Server.Stop(o.Context(), pgserver.Fast))
	settings["primary_conninfo"], settings["primary_slot_name"], settings["wal_retrieve_retry_interval"] = o.AdminURL(), slot, "100ms"
	standby, err := o.Server.Copy(o.Context(), pgserver.Config{Files: map[string][]byte{"standby.signal": nil}, Settings: settings}, false)
	o.must(err)
	o.t.Cleanup(func() { o.must(standby.Close()) })
	o.must(o.Server.Start(o.Context()))
	return standby
}

// Writers that keep their rows run throughout, and the others stop for as long as the recipe says.
func TestMovingTheOutbox(t *testing.T) {
	forBothWriters(t, func(t *testing.T, config deployment.Config) {
		config.FakeKafka = true
		o := newWriterOperator(t, config)
		// A writer that has rolled back to a savepoint holds the sequence but not the table, and would deadlock with this ALTER.
		o.StopWriting()
		o.Exec(`CREATE ROLE shop; GRANT CREATE ON SCHEMA public TO shop; ALTER TABLE outbox OWNER TO shop`)
		o.StartWriting()
		o.pending = pageSection(t, "recipes.md", "Partitioning an existing outbox").blocks
		audit := func() {
			if command := o.take().text; !config.DeleteRows {
				o.AwaitDelivery()
				o.MustShell(command)
			}
		}
		if config.DeleteRows {
			o.Exec(o.InsertSQL()) // a row that some writer has kept
			o.StopWriting()
			o.visit(draining)
		}
		audit()
		patient := strings.NewReplacer("'2s'", "'1min'", "'15s'", "'1min'", "COMMIT;", "RESET ROLE; "+ledgerTrigger+"; COMMIT;")
		o.MustShell(patient.Replace(o.take().text))
		o.AwaitWrites()
		o.next() // publish the new table
		if config.DeleteRows {
			o.StartWriting()
		}
		audit()
		o.take() // the pruner, which TestRecipes covers
		o.next() // drop the old table
		o.RequireDelivered()
	})
}
