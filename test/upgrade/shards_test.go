package upgrade_test

import (
	"context"
	"fmt"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/need"
	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/printed"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/release"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

const (
	shardCount     = 2
	shardMigration = "docs/upgrading.md#replacing-shards-with-one-slot"
	// versionOrder sorts a snapshot of the test's outbox, which has no position column.
	versionOrder = "-snapshot.order.by=(payload->>'version')::bigint"
)

// The commands of the migration, in the order of the manual.
const (
	createOneSlot = iota
	drainShard
	dropDrainedShards
	setUpOneSlot
	startOnOneSlot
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

func (d *deployment) tryMigrationScript(t *testing.T, step int) (output string, _ error) {
	t.Helper()
	need.Tool(t, "psql")
	script := exec.CommandContext(t.Context(), "sh", "-c", d.migrationCommand(t, step))
	script.Env = append(script.Environ(), "ADMIN_URL="+d.DSN)
	out, err := script.CombinedOutput()
	return string(out), err
}

func (d *deployment) runMigrationScript(t *testing.T, step int) {
	t.Helper()
	if output, err := d.tryMigrationScript(t, step); err != nil {
		t.Fatalf("%v\n%s", err, output)
	}
}

// migrationOptions returns the options that a command of the manual adds to the configuration file.
func (d *deployment) migrationOptions(t *testing.T, step int) string {
	t.Helper()
	_, options, _ := strings.Cut(d.migrationCommand(t, step), "outbox.conf")
	return options
}

func (d *deployment) drainingRelay(t *testing.T, index int, more ...string) *proctest.Relay {
	t.Helper()
	options := strings.ReplaceAll(d.migrationOptions(t, drainShard), shardSuffix(0), shardSuffix(index))
	return d.relay(t, current(t), append(strings.Fields(options), more...)...)
}

// drainShard also requires that nothing advises publishing the table to the shard again.
func (d *deployment) drainShard(t *testing.T, index int, more ...string) {
	t.Helper()
	relay := d.drainingRelay(t, index, more...).Streaming(t)
	relay.AwaitReady(t)
	d.AwaitConfirmed(t, d.slot+shardSuffix(index), nil)
	d.stop(t, relay)
	check := d.drainingRelay(t, index, "-check")
	check.MustEnd(t, 0)
	if output := relay.Stderr() + check.Stdout(); strings.Contains(output, "ALTER PUBLICATION") {
		t.Errorf("the draining relay advises a change of the publication:\n%s", output)
	}
}

// finishMigration follows the manual from the step that drops the drained slots.
func (d *deployment) finishMigration(t *testing.T) {
	t.Helper()
	d.runMigrationScript(t, dropDrainedShards)
	for index := range shardCount {
		d.Exec(t, "DROP PUBLICATION outbox_relay"+shardSuffix(index))
	}
	d.relay(t, current(t), strings.Fields(d.migrationOptions(t, setUpOneSlot))...).MustEnd(t, 0)
	d.relay(t, current(t), strings.Fields(d.migrationOptions(t, startOnOneSlot))...).Streaming(t).AwaitReady(t)
	d.requireSlots(t, d.slot)
}

// requireShardKept tries to drop a shard's slot too early.
func (d *deployment) requireShardKept(t *testing.T, index int) {
	t.Helper()
	d.runMigrationScript(t, dropDrainedShards)
	d.relay(t, current(t)).MustEnd(t, exitIntervention, d.slot+shardSuffix(index), shardMigration)
}

// migrate follows the manual. It also tries each step too early.
func (d *deployment) migrate(t *testing.T) {
	t.Helper()
	d.drainingRelay(t, 0).MustEnd(t, exitConfiguration, "do not remove the filter", shardMigration)
	d.runMigrationScript(t, createOneSlot)
	for index := range shardCount {
		d.requireShardKept(t, index)
		d.drainShard(t, index)
	}
	d.finishMigration(t)
}

// The slots are those of shards only by their names. The pruner would otherwise have a proof, and delete the rows.
func TestShardSlotsStopEveryProgram(t *testing.T) {
	t.Parallel()
	d, next := newDeployment(t), current(t)
	d.setUpStreaming(t, next)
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

func TestMigrationRefusesWhileShardHasNoSlot(t *testing.T) {
	t.Parallel()
	d := newDeployment(t)
	d.runShards(t)
	d.writeEvents(t)
	d.Exec(t, `SELECT pg_drop_replication_slot($1)`, d.slot+shardSuffix(1))
	if output, err := d.tryMigrationScript(t, createOneSlot); err == nil || !strings.Contains(output, "shard 1_of_2 is missing") {
		t.Fatalf("the script ends with %v:\n%s", err, output)
	}
	d.requireSlots(t, d.slot+shardSuffix(0))

	shard := []string{"-shard.index=1", "-shard.count=2", versionOrder}
	refused := d.relay(t, released(t, release.Twelfth), shard...)
	refused.MustEnd(t, exitIntervention)
	d.stop(t, d.relay(t, released(t, release.Twelfth), append(shard, printed.Options(t, refused.LastError(t))...)...).Streaming(t))
	d.migrate(t)
	d.requireDelivered(t)
}

func TestMigrationResendsEventsOfLostShardSlot(t *testing.T) {
	t.Parallel()
	d := newDeploymentOn(t, pgtest.New(t, pgserver.Config{Major: pgtest.MajorSince(t, rowFilterMajor)}))
	d.runShards(t)
	d.writeEvents(t)
	d.invalidateSlots(t)
	d.runMigrationScript(t, createOneSlot)
	for index := range shardCount {
		d.repairShard(t, index, exitIntervention, "is lost")
	}
	d.finishMigration(t)
	d.requireDelivered(t)
}

// invalidateSlots removes the WAL that the server's slots need.
func (d *deployment) invalidateSlots(t *testing.T) {
	t.Helper()
	d.Exec(t, `ALTER SYSTEM SET max_slot_wal_keep_size = 0`)
	d.Exec(t, `SELECT pg_reload_conf()`)
	conn := d.Connect(t)
	wait.Until(t, proctest.Patience, "all slots are lost", func(ctx context.Context) error {
		if _, err := conn.Exec(ctx, `SELECT pg_logical_emit_message(false, 'filler', ''), pg_switch_wal(); CHECKPOINT`); err != nil {
			return err
		}
		return conn.QueryRow(ctx, `SELECT FROM pg_replication_slots HAVING bool_and(wal_status = 'lost')`).Scan()
	})
	d.Exec(t, `ALTER SYSTEM RESET max_slot_wal_keep_size`)
	d.Exec(t, `SELECT pg_reload_conf()`)
}

// The unsharded slot is the oldest one here, so the positions alone would let the script drop the shards' slots.
func TestMigrationFinishesSnapshotOfShard(t *testing.T) {
	t.Parallel()
	d := newDeployment(t)
	d.writeEvents(t)
	d.Exec(t, `CREATE PUBLICATION outbox_relay FOR TABLE outbox WITH (publish = insert)`)
	d.Exec(t, `SELECT pg_create_logical_replication_slot($1, 'pgoutput')`, d.slot+"_early")
	d.brokerDown.Store(true)
	old := d.relay(t, released(t, release.Twelfth), "-shard.index=0", "-shard.count=2", "-snapshot.mode=initial")
	old.Await(t, 0, "snapshot begins")
	old.Kill(t)
	d.stop(t)
	d.brokerDown.Store(false)
	d.Exec(t, `SELECT pg_copy_logical_replication_slot($1, $2)`, d.slot+"_early", d.slot)
	d.Exec(t, `SELECT pg_drop_replication_slot($1)`, d.slot+"_early")

	d.runMigrationScript(t, createOneSlot)
	for index := range shardCount {
		d.repairShard(t, index, exitConfiguration, "was not finished")
	}
	d.finishMigration(t)
	d.requireDelivered(t)
}

// repairShard requires that a shard cannot be skipped, and follows the message of its draining relay.
func (d *deployment) repairShard(t *testing.T, index, exitCode int, cause string) {
	t.Helper()
	refused := d.drainingRelay(t, index)
	refused.MustEnd(t, exitCode, cause)
	d.requireShardKept(t, index)
	d.drainShard(t, index, append(printed.Options(t, refused.LastError(t)), versionOrder)...)
}

// releaseOlderRows runs the pruner with the remedy that it logs for the rows from before the new slot.
func (d *deployment) releaseOlderRows(t *testing.T) {
	t.Helper()
	// A transaction in another test's database can hold a pass back, so both pruners run until they succeed.
	first := d.pruner(t, current(t), "-interval=1s")
	warning, err := first.WaitLog(wait.Context(t, proctest.Patience), 0, procs.Contains("without proof of delivery"))
	if err != nil {
		t.Fatal(err)
	}
	first.Stop(t)
	d.requirePruned(t, current(t), strings.Fields(regexp.MustCompile(`-assume.relayed.before [^" ]+`).FindString(warning.Text))...)
}
