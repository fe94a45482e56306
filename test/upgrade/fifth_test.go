package upgrade_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/freeport"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/release"
)

// upgradeAndRollBack runs a test of what release 5 began to store: one version writes it, and the other one reads it.
func upgradeAndRollBack(t *testing.T, test func(t *testing.T, d *deployment, writer, reader programs)) {
	t.Parallel()
	t.Run("upgrade", func(t *testing.T) {
		t.Parallel()
		test(t, newDeployment(t), released(t, release.Fifth), current(t))
	})
	t.Run("rollback", func(t *testing.T) {
		t.Parallel()
		test(t, newDeployment(t), current(t), released(t, release.Previous))
	})
}

// A recovery that finds a table locked stores the key unchecked. Without it, the reader would
// poll the table without noticing that rows were deleted.
func TestVersionsShareAnUncheckedRecovery(t *testing.T) {
	upgradeAndRollBack(t, func(t *testing.T, d *deployment, writer, reader programs) {
		d.keepLedger(t)
		d.checkpointWith(t, writer)
		d.dropSlot(t)
		maintenance := d.Connect(t)
		if _, err := maintenance.Exec(t.Context(), `BEGIN; LOCK outbox; DELETE FROM outbox WHERE position <= (SELECT done FROM outbox_relay)`); err != nil {
			t.Fatal(err)
		}
		relay := d.relay(t, writer, "-slot.recover", "-lease.duration=5s")
		d.awaitTrue(t, `EXISTS (SELECT FROM outbox_relay WHERE mode = 'polling' AND state -> 'unchecked' ->> 'cause' = 'slot_missing')`)
		relay.Kill(t)
		if _, err := maintenance.Exec(t.Context(), "COMMIT"); err != nil {
			t.Fatal(err)
		}

		d.relay(t, reader, "-slot.recover").MustEnd(t, exitIntervention, "was deleted")
		d.followAdvice(t, exitIntervention, "was deleted", "-slot.recover")
		d.relay(t, reader, "-slot.recover")
		d.requireDelivered(t)
	})
}

// The key predating covers the rows of a joining table that no slot holds. They must precede its streamed rows.
func TestVersionsShareTheOlderRowsOfAJoiningTable(t *testing.T) {
	upgradeAndRollBack(t, func(t *testing.T, d *deployment, writer, reader programs) {
		const insert = `INSERT INTO late (id, aggregatetype, aggregateid, type, payload) VALUES (gen_random_uuid(), 'order', 'key', 'Placed', $1)`
		const tables = "-table.include.list=public.outbox,public.late"
		d.relay(t, writer, "-setup", "-slot.recover").MustEnd(t, 0)
		relay := d.relay(t, writer).Streaming(t)
		d.awaitCheckpoint(t)
		d.awaitTrue(t, `EXISTS (SELECT FROM outbox_relay WHERE state ->> 'table' = 'public.outbox')`)
		d.stop(t, relay)
		d.Exec(t, `CREATE TABLE late (LIKE outbox INCLUDING ALL)`)
		d.Exec(t, insert, "1")
		d.relay(t, writer, "-setup", tables).MustEnd(t, 0)
		d.awaitTrue(t, `EXISTS (SELECT FROM outbox_relay WHERE outbox = 'late'::regclass AND state -> 'predating' = '1')`)
		d.Exec(t, insert, "2")

		d.relay(t, reader, tables)
		if first := kafkatest.Read(t, []string{d.bootstrap}, kafkatest.Count(2), eventTopic)[0]; string(first.Value) != "1" {
			t.Errorf("event %s overtook the row that predates the table's setup", first.Value)
		}
		d.awaitTrue(t, `(SELECT array_agg(state ->> 'table' ORDER BY state ->> 'table') FROM outbox_relay) = '{public.late,public.outbox}'`)
	})
}

// The setup has a row-level security policy, a grant on the pruner's table, a hashed sequence name, a column that an
// option names, and a comment. That comment is all that shows a lost slot after a restore of the outbox alone.
func TestVersionsShareASetup(t *testing.T) {
	upgradeAndRollBack(t, func(t *testing.T, d *deployment, writer, reader programs) {
		long := strings.Repeat("x", 63)
		relayRole, application := d.slot, d.slot+"_app"
		d.Exec(t, fmt.Sprintf(`DROP TABLE outbox; CREATE ROLE %s LOGIN REPLICATION BYPASSRLS; CREATE ROLE %s`, relayRole, application))
		run := func(version programs, command string, code int) string {
			process := d.relay(t, version, command, "-setup.url", d.DSN, "-database.user", relayRole, "-setup.application.role", application,
				"-table.include.list=public."+long, "-table.fields.additional.placement=tenant:header")
			process.MustEnd(t, code)
			return process.Stdout()
		}
		d.Exec(t, run(writer, "-print-ddl=migration", 0))
		d.Exec(t, `ALTER TABLE `+long+` ENABLE ROW LEVEL SECURITY`)
		run(writer, "-setup", 0)
		if got := pgtest.Lines(t, d.DB, `SELECT polname::text FROM pg_policy`); !slices.Equal(got, []string{"insert_" + application}) {
			t.Errorf("the setup created the policies %q", got)
		}
		if out := run(reader, "-setup", 0); !strings.Contains(out, "nothing was changed") {
			t.Errorf("the other version's setup is not complete:\n%s", out)
		}

		d.Exec(t, `SET ROLE `+application+`; INSERT INTO `+long+` (aggregatetype, aggregateid, type, headers, tenant) VALUES ('order', '1', 'Placed', 'null', 'north')`)
		d.Exec(t, `DROP PUBLICATION outbox_relay; DROP TABLE outbox_relay`)
		if out := run(reader, "-setup", exitConfiguration); !strings.Contains(out, "the relay may have run before") {
			t.Errorf("the other version ignores the comment:\n%s", out)
		}
	})
}

// A handover works only if both versions derive the same advisory lock keys.
func TestVersionsHandOverToEachOther(t *testing.T) {
	upgradeAndRollBack(t, func(t *testing.T, d *deployment, leading, waiting programs) {
		closed, err := freeport.Pick(1)
		if err != nil {
			t.Fatal(err)
		}
		d.setUpStreaming(t, leading)
		leader := d.relay(t, leading, fmt.Sprintf("-bootstrap.servers=127.0.0.1:%d", closed[0])).Streaming(t)
		d.relay(t, waiting)
		d.writeEvents(t)
		d.requireDeliveredOnce(t)
		leader.AwaitStatus(t, "it is a standby", func(s proctest.Status) bool { return s.State == "waiting_for_slot" })
	})
}
