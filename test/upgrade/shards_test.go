package upgrade_test

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/release"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

func shardArgs(index, count int, more ...string) []string {
	return append([]string{fmt.Sprint("-shard.index=", index), fmt.Sprint("-shard.count=", count)}, more...)
}

// startShards starts the relays of all shards at once and waits until they stream.
func (d *deployment) startShards(t *testing.T, version programs, count int, args ...string) (relays []*proctest.Relay) {
	t.Helper()
	for index := range count {
		relays = append(relays, d.relay(t, version, shardArgs(index, count, args...)...))
	}
	for _, relay := range relays {
		relay.Streaming(t)
	}
	return relays
}

// followAdvice runs -check and executes the SQL of the error that contains the text.
func (d *deployment) followAdvice(t *testing.T, exitCode int, text string, args ...string) {
	t.Helper()
	check := d.relay(t, current(t), append(args, "-check", "-check.format=json")...)
	check.MustEnd(t, exitCode, text)
	var report struct {
		Checks []struct{ Message, Repair string }
	}
	if err := json.Unmarshal([]byte(check.Stdout()), &report); err != nil {
		t.Fatal(err)
	}
	for _, finding := range report.Checks {
		if strings.Contains(finding.Message, text) {
			conn := d.Connect(t)
			statements := strings.Split(finding.Repair, ";")
			if strings.Contains(finding.Repair, "DO $") {
				statements = []string{finding.Repair}
			}
			for _, statement := range statements {
				if _, err := conn.Exec(t.Context(), statement); err != nil {
					t.Fatalf("%s: %v", statement, err)
				}
			}
		}
	}
}

func TestOtherShardCountsAreBlocked(t *testing.T) {
	t.Parallel()
	d, next := newDeployment(t), current(t)
	d.stop(t, d.startShards(t, released(t, release.First), 2)...)
	d.writeEvents(t)
	for _, args := range [][]string{
		nil,
		{"-check"},
		{"-slot.create"},
		{"-snapshot.mode=when_needed"},
		{"-publication.autocreate.mode=disabled"},
		{"-slot.name", d.slot + "_0_of_2"},
		{"-slot.name", d.slot + "_0_of_2", "-publication.name=outbox_relay_0_of_2"},
		shardArgs(0, 3),
	} {
		d.relay(t, next, args...).MustEnd(t, exitIntervention, "-shard.count")
	}
	d.requireSlots(t, d.slot+"_0_of_2", d.slot+"_1_of_2")
}

// finishMigration follows the last two steps, starting with stopped shards that hold undelivered events.
func (d *deployment) finishMigration(t *testing.T) {
	t.Helper()
	d.relay(t, current(t)).MustEnd(t, exitIntervention, "Step 2 of 3")
	relays := d.startShards(t, current(t), 2)
	d.AwaitConfirmed(t, d.slot+"_0_of_2", nil)
	d.AwaitConfirmed(t, d.slot+"_1_of_2", nil)
	d.stop(t, relays...)
	d.followAdvice(t, exitIntervention, "Step 3 of 3")
	d.relay(t, current(t)).Streaming(t).AwaitReady(t)
	d.requireSlots(t, d.slot)
}

// releaseOlderRows runs the pruner with the remedy that it logs for the rows from before the new slot.
func (d *deployment) releaseOlderRows(t *testing.T) {
	t.Helper()
	d.createPrunerState(t)
	// A transaction in another test's database can hold a pass back, so both pruners run until they succeed.
	first := d.pruner(t, current(t), "-interval=1s")
	warning, err := first.WaitLog(wait.Context(t, proctest.Patience), 0, procs.Contains("without proof of delivery"))
	if err != nil {
		t.Fatal(err)
	}
	first.Stop(t)
	d.requirePruned(t, current(t), strings.Fields(regexp.MustCompile(`-assume.relayed.before [^" ]+`).FindString(warning.Text))...)
}

func TestMigrationFromShardsToOneSlot(t *testing.T) {
	t.Parallel()
	d := newDeployment(t)
	relays := d.startShards(t, released(t, release.First), 2)
	writers := d.startWriters(t)
	d.stop(t, relays...)
	writers.awaitMore(t)

	d.followAdvice(t, exitIntervention, "Step 1 of 3")
	d.finishMigration(t)
	writers.awaitMore(t)
	writers.stop()
	d.requireDelivered(t)
	d.releaseOlderRows(t)
	if got := pgtest.Lines(t, d.DB, `SELECT pubname::text FROM pg_publication`); len(got) != 1 {
		t.Errorf("publications = %q, want only the unsharded one", got)
	}
}

// The second release created an unsharded slot beside the shard slots and left their events behind.
func TestMigrationRecoversAbandonedShards(t *testing.T) {
	t.Parallel()
	d := newDeployment(t)
	d.stop(t, d.startShards(t, released(t, release.First), 2)...)
	d.writeEvents(t)
	d.stop(t, d.relay(t, released(t, release.Second)).Streaming(t))
	d.finishMigration(t)
	d.requireDelivered(t)
}

func TestChangingShardCountAsDocumented(t *testing.T) {
	t.Parallel()
	d, next := newDeployment(t), current(t)
	guide := strings.ReplaceAll(readFile(t, "../../docs/sharding.md"), "outbox_relay", d.slot)
	steps := regexp.MustCompile("(?s)```sql(.*?);").FindAllStringSubmatch(guide, -1)
	relays := d.startShards(t, next, 2)
	writers := d.startWriters(t)

	check := d.relay(t, next, shardArgs(0, 3, "-check")...)
	check.MustEnd(t, exitIntervention)
	for _, statement := range regexp.MustCompile(`CREATE PUBLICATION[^;\n]*`).FindAllString(check.Stdout(), -1) {
		d.Exec(t, statement)
	}
	d.Exec(t, steps[0][1])
	d.awaitTrue(t, "("+steps[1][1]+")")
	d.stop(t, relays...)
	writers.awaitMore(t)
	d.startShards(t, next, 3)
	writers.stop()
	d.requireDelivered(t)
}

func TestConcurrentFirstStartOfShardsWithSnapshot(t *testing.T) {
	t.Parallel()
	d := newDeployment(t)
	d.writeEvents(t)
	d.relay(t, current(t), shardArgs(1, 3, "-snapshot.mode=initial", "-check")...).MustEnd(t, 0)
	d.startShards(t, current(t), 3, "-snapshot.mode=initial", "-snapshot.order.by=(payload->>'version')::bigint")
	d.writeEvents(t)
	d.requireDeliveredOnce(t)
	d.requireSlots(t, d.slot+"_0_of_3", d.slot+"_1_of_3", d.slot+"_2_of_3")
}

func TestFirstShardCreatesAllSlotsButNeverRecreatesOne(t *testing.T) {
	t.Parallel()
	for _, mode := range []string{"filtered", "disabled"} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			d, next := newDeployment(t), current(t)
			firstShard := shardArgs(0, 2, "-slot.create", "-publication.autocreate.mode="+mode)
			if mode == "disabled" {
				d.followAdvice(t, exitConfiguration, "disabled", firstShard...)
			}
			first := d.relay(t, next, firstShard...).Streaming(t)
			d.writeEvents(t)
			second := d.relay(t, next, shardArgs(1, 2)...).Streaming(t)
			d.requireDeliveredOnce(t)
			d.stop(t, first, second)

			d.Exec(t, `SELECT pg_drop_replication_slot($1)`, d.slot+"_1_of_2")
			first = d.relay(t, next, firstShard...).Streaming(t)
			awaitResponse(t, first, "/readyz", "events of shard 1 are not relayed")
			d.relay(t, next, shardArgs(1, 2)...).MustEnd(t, exitIntervention)
			d.requireSlots(t, d.slot+"_0_of_2")
		})
	}
}

const lossWarning = "Dropping a slot loses the unsent events"

// A slot that is older than its publication cannot be read, so the first step replaces it.
func TestMigrationFromShardsWarnsBeforeReplacingSlot(t *testing.T) {
	t.Parallel()
	d, next := newDeployment(t), current(t)
	d.stop(t, d.startShards(t, next, 2)...)
	d.Exec(t, `SELECT pg_create_logical_replication_slot($1, 'pgoutput')`, d.slot)
	d.relay(t, next).MustEnd(t, exitIntervention, "Step 1 of 3", "pg_drop_replication_slot", lossWarning)
}

func TestAdviceForShardsWithoutPublications(t *testing.T) {
	t.Parallel()
	d, next := newDeployment(t), current(t)
	d.stop(t, d.startShards(t, next, 2)...)
	d.relay(t, next, shardArgs(1, 2, "-publication.name=mistyped")...).MustEnd(t, exitConfiguration, "restore the previous value")

	d.Exec(t, `DROP PUBLICATION outbox_relay_1_of_2`)
	d.writeEvents(t)
	d.relay(t, next, shardArgs(1, 2)...).MustEnd(t, exitConfiguration, "To resend the rows", "-snapshot.mode when_needed", lossWarning)
	d.followAdvice(t, exitConfiguration, "have no publication", shardArgs(1, 2)...)
	d.Exec(t, `SELECT pg_drop_replication_slot($1)`, d.slot+"_1_of_2")
	d.relay(t, next, shardArgs(1, 2, "-snapshot.mode=when_needed")...).Streaming(t)
	d.relay(t, next, shardArgs(0, 2)...).Streaming(t)
	d.requireDelivered(t)
}

// The first relay died after creating its own slot. The next one to start belongs to another shard.
func TestInterruptedFirstStartOfShardsIsCompleted(t *testing.T) {
	t.Parallel()
	d := newDeployment(t)
	d.followAdvice(t, exitConfiguration, "disabled", shardArgs(0, 3, "-publication.autocreate.mode=disabled")...)
	for index := range 3 {
		d.Exec(t, fmt.Sprintf(`COMMENT ON PUBLICATION outbox_relay_%d_of_3 IS 'outbox-relay: no slot yet'`, index))
	}
	d.Exec(t, `SELECT pg_create_logical_replication_slot($1, 'pgoutput')`, d.slot+"_0_of_3")
	d.stop(t, d.relay(t, current(t), shardArgs(2, 3)...).Streaming(t))
	d.writeEvents(t)
	d.startShards(t, current(t), 3)
	d.requireDeliveredOnce(t)
}

func TestShardFiltersOfAllKeyTypesSurviveUpgrade(t *testing.T) {
	t.Parallel()
	d := newDeployment(t)
	for i, keyType := range []string{"text", "varchar(9)", "char(9)", "uuid", "int2", "int4", "int8", "numeric(9)"} {
		d.Exec(t, fmt.Sprintf(`CREATE TABLE events%d (LIKE outbox, "Key" %s)`, i, keyType))
	}
	args := shardArgs(0, 2, "-table.include.list=public.events.", "-table.field.event.key=Key")
	d.stop(t, d.relay(t, released(t, release.First), args...).Streaming(t))
	d.Exec(t, `ALTER PUBLICATION outbox_relay_0_of_2 DROP TABLE events1; ALTER PUBLICATION outbox_relay_0_of_2 ADD TABLE events1`)
	d.followAdvice(t, 0, "rows of shard 0 in public.events1", args...)

	check := d.relay(t, current(t), append(args, "-check")...)
	check.MustEnd(t, 0)
	if strings.Contains(check.Stdout(), "row filter") {
		t.Errorf("a filter was rejected:\n%s", check.Stdout())
	}
	d.relay(t, current(t), append(args, "-table.field.event.key=payload")...).MustEnd(t, exitConfiguration, "unsupported type")
}
