package upgrade_test

import (
	"fmt"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/need"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/release"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

const (
	shardCount     = 2
	shardMigration = "docs/upgrading.md#replacing-shards-with-one-slot"
)

// The commands of the migration, in the order of the manual.
const (
	createOneSlot = iota
	drainShard
	dropDrainedShards
)

func shardSuffix(index int) string { return fmt.Sprintf("_%d_of_%d", index, shardCount) }

// runShards lets the first release create the shards, and stops it.
func (d *deployment) runShards(t *testing.T) {
	t.Helper()
	var relays []*proctest.Relay
	for index := range shardCount {
		relays = append(relays, d.relay(t, released(t, release.First), fmt.Sprint("-shard.index=", index), fmt.Sprint("-shard.count=", shardCount)))
	}
	for _, relay := range relays {
		relay.Streaming(t)
	}
	d.stop(t, relays...)
}

// migrationCommand returns a command of the manual, with the deployment's slot.name.
func (d *deployment) migrationCommand(t *testing.T, step int) string {
	t.Helper()
	_, section, _ := strings.Cut(readFile(t, "../../docs/upgrading.md"), "## Replacing shards with one slot")
	command := regexp.MustCompile("(?s)```sh(.*?)```").FindAllStringSubmatch(section, -1)[step][1]
	return strings.NewReplacer("\n   ", "\n", "slot=outbox_relay", "slot="+d.slot, "slot.name outbox_relay", "slot.name "+d.slot).Replace(command)
}

func (d *deployment) runMigrationScript(t *testing.T, step int) {
	t.Helper()
	need.Tool(t, "psql")
	script := exec.CommandContext(t.Context(), "sh", "-c", d.migrationCommand(t, step))
	script.Env = append(script.Environ(), "ADMIN_URL="+d.DSN)
	if out, err := script.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
}

func (d *deployment) drainShard(t *testing.T, index int) {
	t.Helper()
	_, options, _ := strings.Cut(d.migrationCommand(t, drainShard), "outbox.conf")
	relay := d.relay(t, current(t), strings.Fields(strings.ReplaceAll(options, shardSuffix(0), shardSuffix(index)))...).Streaming(t)
	d.AwaitConfirmed(t, d.slot+shardSuffix(index), nil)
	d.stop(t, relay)
}

// migrate follows the manual. It also tries to drop each shard's slot too early.
func (d *deployment) migrate(t *testing.T) {
	t.Helper()
	d.runMigrationScript(t, createOneSlot)
	for index := range shardCount {
		d.runMigrationScript(t, dropDrainedShards)
		d.relay(t, current(t)).MustEnd(t, exitIntervention, d.slot+shardSuffix(index), shardMigration)
		d.drainShard(t, index)
	}
	d.runMigrationScript(t, dropDrainedShards)
	d.relay(t, current(t)).Streaming(t).AwaitReady(t)
	d.requireSlots(t, d.slot)
}

// The slots are those of shards only by their names. The pruner would otherwise have a proof, and delete the rows.
func TestShardSlotsStopEveryProgram(t *testing.T) {
	t.Parallel()
	d, next := newDeployment(t), current(t)
	d.createPrunerState(t)
	d.stop(t, d.relay(t, next).Streaming(t))
	d.Exec(t, `SELECT pg_copy_logical_replication_slot($1, $2)`, d.slot, d.slot+shardSuffix(1))
	d.writeEvents(t)
	d.Exec(t, `SELECT pg_replication_slot_advance($1, pg_current_wal_lsn())`, d.slot)
	for _, args := range [][]string{nil, {"-check"}, {"-slot.create"}, {"-snapshot.mode=when_needed"}} {
		d.relay(t, next, args...).MustEnd(t, exitIntervention, shardMigration)
	}
	d.relay(t, next, "-setup").MustEnd(t, exitConfiguration, shardMigration)
	for _, args := range [][]string{{"-check"}, {"-once", "-assume.relayed.before=2100-01-01T00:00:00Z"}} {
		d.pruner(t, next, args...).MustEnd(t, exitIntervention, shardMigration)
	}
	d.requireSlots(t, d.slot, d.slot+shardSuffix(1))
	if rows := pgtest.Lines(t, d.DB, `SELECT id::text FROM outbox`); len(rows) == 0 {
		t.Error("the pruner has deleted the rows")
	}
}

func TestMigrationFromShardsToOneSlot(t *testing.T) {
	t.Parallel()
	d := newDeployment(t)
	d.runShards(t)
	writers := d.startWriters(t)
	d.migrate(t)
	writers.awaitMore(t)
	writers.stop()
	d.requireDelivered(t)
	d.releaseOlderRows(t)
}

// The second release created an unsharded slot beside the shard slots and left their events behind.
func TestMigrationRecoversAbandonedShards(t *testing.T) {
	t.Parallel()
	d := newDeployment(t)
	d.runShards(t)
	d.writeEvents(t)
	d.stop(t, d.relay(t, released(t, release.Second)).Streaming(t))
	d.migrate(t)
	d.requireDelivered(t)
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
