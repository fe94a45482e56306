package source

import (
	"github.com/jackc/pglogrepl"

	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
)

// A slot belongs to one server. The relay connects only to the current primary, so it can neither see nor drop
// the slot that a former primary has kept.

const staleSlotLink = "docs/postgresql.md#a-slot-that-stays-behind"

// dropOnStandbySQL does nothing on a primary, and spares the synchronized copy of a failover slot.
// Patroni's copy of a permanent slot looks like a forgotten slot, so the message must except it.
// It reads the column synced through JSON, because that exists only from PostgreSQL 17 on.
func dropOnStandbySQL(slot string) string {
	return "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots s WHERE slot_name = " + pgsession.Literal(slot) +
		" AND database = current_database() AND pg_is_in_recovery() AND to_jsonb(s)->>'synced' IS DISTINCT FROM 'true'"
}

// slotMayRemain is called when a recovery starts because this server has no slot.
func (r *reporter) slotMayRemain(slot string) {
	r.log.Warn().Str("statement", dropOnStandbySQL(slot)).Str("see", staleSlotLink).
		Msg("after a switchover, drop the slot on the former primary, unless it is a permanent slot of Patroni: " +
			"once that server is a standby, run this statement in its outbox database; " +
			"a forgotten slot retains WAL, and can keep this server from vacuuming its catalogs; " +
			"after a restore or an upgrade of a single server, there is nothing to drop")
}

// SkippedDelivered implements start.Reporter.
func (r *reporter) SkippedDelivered(slot string, from, to pglogrepl.LSN) {
	r.log.Warn().Str("slot", slot).Stringer("from", from).Stringer("to", to).Str("see", staleSlotLink).
		Msg("skipping the slot's events that were delivered from another server before this one was promoted; " +
			"new events wait while PostgreSQL reads the old WAL; check whether that server has kept a slot too")
}

// MayReplay implements start.Reporter.
func (r *reporter) MayReplay(slot string, cause error) {
	r.log.Warn().Err(cause).Str("slot", slot).Str("see", staleSlotLink).
		Msg("cannot tell whether the slot's events were delivered from another server; sending them all, which may cause duplicates")
}
