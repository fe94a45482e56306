package start

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/jackc/pglogrepl"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/postgres/shard"
	"github.com/outbox-relay/outbox-relay/internal/postgres/slotguard"
	"github.com/outbox-relay/outbox-relay/replication"
)

// checkShardCount blocks a start while slots of another shard count may hold undelivered events.
func (j *judge) checkShardCount() {
	if j.memory.HadSlot {
		return // A running relay continues while the slots that will replace it are prepared.
	}
	others := j.slotsOfOtherShardCounts()
	switch {
	case !j.cfg.sharded() && j.readsSingleShard():
		j.note("shards", true, replication.Human.Problem("shards_other",
			"slot %q or publication %q belongs to one shard and cannot deliver the events of the others. "+
				"Set %s, with %s and %s to stay sharded, or without them to print the migration to one slot",
			j.cfg.Slot, j.cfg.Publication, repair.With("slot.name", shard.Base(j.cfg.Slot)).With("publication.name", shard.Base(j.cfg.Publication)),
			repair.Option("shard.count"), repair.Option("shard.index")))
	case len(others) == 0:
	case !j.cfg.sharded():
		j.note("shards", true, j.nextMigrationStep(others))
	case j.Slot == nil:
		j.note("shards", true, replication.Human.Problem("shards_other",
			"cannot create replication slot %q: the outbox was relayed with another %s, and %s may hold undelivered events. "+
				"Restore the previous %s, or change it as docs/sharding.md describes",
			j.cfg.Slot, repair.Option("shard.count"), strings.Join(others, ", "), repair.Option("shard.count")))
	}
}

func (j *judge) slotsOfOtherShardCounts() (names []string) {
	base, _ := j.cfg.baseNames()
	members := j.cfg.shardMembers()
	for _, name := range slices.Sorted(maps.Keys(j.shards.slots)) {
		configured := name == j.cfg.Slot || slices.ContainsFunc(members, func(m shardMember) bool { return m.slot == name })
		if shard.Base(name) == base && !configured {
			names = append(names, name)
		}
	}
	return names
}

// readsSingleShard reports whether slot.name or publication.name is that of a shard.
func (j *judge) readsSingleShard() bool {
	for _, table := range j.outboxes() {
		if _, isShard := shard.ParseFilter(table.Filter); isShard {
			return true
		}
	}
	return j.Slot != nil && j.Publication == nil && shard.Base(j.cfg.Slot) != j.cfg.Slot
}

// nextMigrationStep tells the operator how to get from shard slots to one slot while the application keeps writing.
// The new slot holds every event after its creation, and the shards deliver every event before it. Events in the
// overlap are duplicated, but the first delivery of each is in order.
func (j *judge) nextMigrationStep(shardSlots []string) error {
	stage := func(number int, goal string, steps ...repair.Step) *repair.Procedure {
		return &repair.Procedure{
			Cause: replication.Human.Problem("shards_other", "cannot start unsharded: the shard slots %s exist, and keep their events", strings.Join(shardSlots, ", ")),
			Details: []string{
				fmt.Sprintf("Restore %s and %s, or migrate to one slot", repair.Option("shard.count"), repair.Option("shard.index")),
				fmt.Sprintf("Step %d of 3: %s", number, goal),
			},
			Steps: steps,
			Link:  "docs/sharding.md#migrating-to-one-slot",
		}
	}
	repeat := repair.Do("Repeat this command for the next step of the migration")
	if j.Slot != nil && j.fitsSlot() != nil {
		return j.fitsSlot()
	}
	if err := j.checkMigrationTarget(); err != nil {
		return err
	}
	if j.Publication == nil || !j.Slot.created() || j.unreadable() != nil {
		goal := "create the unsharded slot"
		if j.Slot != nil {
			goal += ". That replaces the existing one. " + slotguard.DropWarning
		}
		return stage(1, goal, repair.Run("With each statement in its own transaction", j.createUnshardedSQL()...), repeat).Problem()
	}
	for _, name := range shardSlots {
		slot := j.shards.slots[name]
		if slot.ConfirmedFlushLSN < j.Slot.ConfirmedFlushLSN || j.shards.slots[MarkerName(name)] != nil || slot.Active {
			goal := fmt.Sprintf("let the shards catch up (%s is at %s, active: %t)", name, pglogrepl.LSN(slot.ConfirmedFlushLSN), slot.Active)
			catchUp := "Run the relays of all shards until they have finished any snapshot and confirmed LSN " + pglogrepl.LSN(j.Slot.ConfirmedFlushLSN).String()
			return stage(2, goal, repair.Do(catchUp), repair.Do("Stop them"), repeat)
		}
	}
	return stage(3, "drop the shards, which have delivered every event that the new slot lacks",
		repair.Run("To drop them", j.dropShardsSQL(shardSlots)...), repair.Do("Start the relay")).Problem()
}

// checkMigrationTarget keeps the shards from being replaced by a publication that omits events.
func (j *judge) checkMigrationTarget() error {
	tables := j.outboxes()
	if len(tables) == 0 {
		return j.noTable()
	}
	if j.Publication != nil && !j.Publication.Inserts {
		return NoInserts(j.cfg.Publication)
	}
	for i := range tables {
		if err := j.unfit(&tables[i]); err != nil {
			return err
		}
	}
	return nil
}

func (j *judge) createUnshardedSQL() (statements []string) {
	slot := replication.Literal(j.cfg.Slot)
	if j.Slot != nil { // It is lost, or older than its publication.
		statements = append(statements, "SELECT pg_drop_replication_slot("+slot+")")
	}
	if j.Publication == nil {
		filtered := *j.cfg
		filtered.Autocreate = Filtered
		statements = append(statements, PublicationSQL(&filtered, j.Facts))
	}
	return append(statements, "SELECT pg_create_logical_replication_slot("+slot+", 'pgoutput')")
}

// dropShardsSQL keeps a publication that the slot of another set of sharded relays may be reading.
func (j *judge) dropShardsSQL(shardSlots []string) (statements []string) {
	for _, slot := range shardSlots {
		statements = append(statements, "SELECT pg_drop_replication_slot("+replication.Literal(slot)+")")
		suffix := strings.TrimPrefix(slot, j.cfg.Slot)
		shared := slices.ContainsFunc(slices.Collect(maps.Keys(j.shards.slots)), func(other string) bool {
			return other != slot && strings.HasSuffix(other, suffix)
		})
		if _, exists := j.shards.publications[j.cfg.Publication+suffix]; exists && !shared {
			statements = append(statements, "DROP PUBLICATION "+replication.Quote(j.cfg.Publication+suffix))
		}
	}
	return statements
}
