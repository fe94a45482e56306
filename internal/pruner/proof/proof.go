// Package proof decides which rows of an outbox table were relayed, from what can be seen of the slots that relay them.
// It is pure: no I/O, no clock. It promises that a row it calls proven was received and confirmed by the reader of
// every slot. What it cannot show stays unproven, and its caller keeps the row.
//
// # The argument
//
// A row is known by the transaction that inserted it: xmin, the number of that transaction. A slot carries a row, and a
// position that its reader confirmed covers it, if three things hold:
//
//  1. The slot existed, and its publication published the table's inserts, before the row was inserted. A slot that was
//     made later never carries the row, and yet its confirmed_flush_lsn is past it.
//  2. It has been the same slot since. A slot of the same name that was dropped and made again has a hole in between.
//  3. confirmed_flush_lsn is at or past the end of the row's commit record.
//
// For 1 the pruner takes a transaction number of its own (pg_current_xact_id) after it has seen slot and publication. A
// number above it was given out later, so everything that transaction inserted was inserted later. This is Range.From.
// Numbers are compared, not commit times: a row with an old timestamp that is committed late has its place by number.
//
// For 3 the pruner takes a snapshot, then pg_current_wal_insert_lsn, then waits for confirmed_flush_lsn to reach that
// position. A transaction with a number below the snapshot's xmin had ended when the snapshot was taken, so its commit
// record ends at or before the position. This is Range.To. (pg_visible_in_snapshot would take more rows, and be wrong:
// a snapshot does not list subtransactions, so a row that a running transaction inserted behind a savepoint would pass.)
//
// For 2 there is no identity of a slot in PostgreSQL's catalog. Any one of three signs shows that the slot seen now is
// the slot seen before (Sighting.Continues):
//
//   - Its stamp. Statistics of a slot have a time of their last reset (pg_stat_replication_slots.stats_reset). It is empty in
//     a new slot and goes when the slot is dropped. The pruner resets the statistics of a slot that has no stamp. It survives restarts
//     of reader and server, not a crash of the server or a failover. PostgreSQL 15 and later: 14 could miss a drop.
//   - Its sender. The walsender that streams the slot has executed the same START_REPLICATION all the while: same process, same
//     backend_start, same query_start. A slot in use cannot be dropped.
//   - Its restart_lsn. A new slot's restart_lsn is where the server was inserting when it was made, and it only moves on. One
//     that is below what the server had flushed before the first sight belongs to a slot that was there then. This bridges a
//     crash if the pruner is back soon. Across a change of timeline it holds only for a slot that the server copied from its primary
//     (synced, 17 and later), because positions behind the fork mean other WAL.
//
// Without a sign the range ends where it was confirmed and a new one begins. Rows in between stay unproven. A range that was
// confirmed stays true whatever happens to the slot later, which is why the ledger is kept in the database, beside the
// rows: it goes through crashes, failovers and restores with them.
//
// # What would break it, and what is done
//
//   - Transaction numbers in a row have 32 bits. Comparisons are made within 2^31 of now; older parts of ranges are
//     not used (Ledger.Proven, Ledger.Before). A row that outlives 2^31 transactions could be taken for a young one: the caller looks for such
//     rows every 2^30 transactions (Ledger.CheckDue) and stops if there is one.
//   - A rewrite of the table (ALTER TABLE, VACUUM FULL, pg_repack) may give rows new numbers. It changes the relation's
//     file node, which is part of Leaf.Print: what was there before it is unproven from then on.
//   - A table or partition that had another name or schema for a while: what was inserted then may be outside of the publication, or
//     of what the reader asks for by name. Both write a new version of the table's catalog row (or the schema's, for its
//     name), whose xmin is a part of Slot.Ground and Leaf.Ground. Other DDL does so too, and ends ranges needlessly.
//   - A publication that can omit a table for a while and leave no trace in the catalog, as FOR ALL TABLES can since
//     PostgreSQL 19, or that uses an unknown feature. Its slot's range stays empty (Evidence.Unverifiable).
//   - A progress row says nothing about positions that its relay never reads, such as 0 (Range.Above).
//   - A table or partition that is not logged: its rows are in no WAL. It is refused.
//   - A partition that is attached brings rows that were never published, so it counts from when it was first seen.
//     One that the catalog shows was created as a partition counts from the next transaction (Leaf.Creator).
//   - An UPDATE gives a row a new number, by which one that was never relayed passes for a later one. An outbox is for
//     inserting only; the caller says so if PostgreSQL's statistics show updates.
//   - A position that somebody moved by hand (pg_replication_slot_advance, pg_copy_logical_replication_slot), and a reader that
//     confirms what it has not delivered, cannot be told from progress.
package proof

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// Proven returns SQL that holds for rows of the table, or of its partitions, whose transaction the reader of every slot has
// confirmed. It holds for none of a relation that has been rewritten since the last Begin.
func (l *Ledger) Proven() string { return l.ProvenWith(RowEvidence{}) }

// RowEvidence is what the columns of a row add to the ledger, as SQL conditions. Both parts are optional.
type RowEvidence struct {
	// CreatedSince compares the row's creation time. A row that is older than its transaction's
	// range got there by an UPDATE, so it stays unproven.
	CreatedSince func(time.Time) string
	// Positioned holds, by relay, for rows above the position from which it has delivered without
	// interruption. Unlike a range, that survives a major upgrade or a restore.
	Positioned map[string]string
	// Position is the quoted position column. Without it, ranges from a progress row prove nothing.
	Position string
}

// ProvenWith is Proven with additional evidence.
func (l *Ledger) ProvenWith(row RowEvidence) string {
	all := []string{l.inLeaves()}
	for _, name := range slices.Sorted(maps.Keys(l.Slots)) {
		var confirmed []string
		for _, r := range l.Slots[name].Ranges {
			if from := l.reachable(r.From); from < r.To && (r.Above == nil || row.Position != "") {
				condition := from.between(r.To)
				if r.Above != nil {
					condition += fmt.Sprintf(" AND %s > %d", row.Position, *r.Above)
				}
				if row.CreatedSince != nil {
					condition += " AND " + row.CreatedSince(r.Since)
				}
				confirmed = append(confirmed, condition)
			}
		}
		proven := []string{anyOf(confirmed) + l.sinceRewrites()}
		if positioned, ok := row.Positioned[name]; ok {
			proven = append(proven, positioned+" AND "+l.Before(l.Confirmed()))
		}
		all = append(all, anyOf(proven))
	}
	return "coalesce(" + strings.Join(all, " AND ") + ", false)"
}

// inLeaves holds for rows of leaves that are as they were, and not older than the leaf's limit.
func (l *Ledger) inLeaves() string {
	var leaves []string
	for _, oid := range slices.Sorted(maps.Keys(l.Leaves)) {
		leaf := l.Leaves[oid]
		condition := fmt.Sprintf("tableoid = %d AND pg_catalog.pg_relation_filenode(tableoid) = %d", oid, leaf.Node)
		if leaf.From != 0 && !leaf.Rewritten {
			from := l.reachable(leaf.From)
			condition += " AND " + from.between(from+reach)
		}
		leaves = append(leaves, condition)
	}
	return anyOf(leaves)
}

// sinceRewrites returns further terms of a conjunction, which exclude the rows that predate a rewrite of their leaf.
func (l *Ledger) sinceRewrites() (terms string) {
	for _, oid := range slices.Sorted(maps.Keys(l.Leaves)) {
		if leaf := l.Leaves[oid]; leaf.Rewritten {
			from := l.reachable(leaf.From)
			terms += fmt.Sprintf(" AND (tableoid <> %d OR %s)", oid, from.between(from+reach))
		}
	}
	return terms
}

// anyOf joins conditions; none of them holds for no row.
func anyOf(conditions []string) string {
	return "(" + strings.Join(append(conditions, "false"), " OR ") + ")"
}

// CheckDue reports whether it is time to look for rows that are about to come out of reach (OutOfReach).
func (l *Ledger) CheckDue() bool { return l.Newest >= reach && l.Newest-l.Checked >= checkEvery }

// OutOfReach is SQL that holds for rows whose transaction was 2^31 or more transactions ago.
const OutOfReach = "pg_catalog.age(xmin) < 0"

// XID is the number of a transaction with its epoch, as in xid8: it never wraps.
type XID uint64

const (
	// wrap is the number of values that the 32 bits in a row can have.
	wrap = 1 << 32
	// reach is how far back a number in a row can be told from a later one. A quarter of it more could be had, but
	// PostgreSQL itself compares within half.
	reach = 1 << 31
	// checkEvery is how many transactions may pass between two looks for rows that are about to come out of reach.
	checkEvery = 1 << 30
)

// offset is SQL for how many transactions after from the row's own was, between 0 and 2^32-1. It is right for rows that
// are in reach.
func offset(from XID) string {
	return fmt.Sprintf("((xmin::text::int8 - %d + %d) %% %d)", uint64(from)%wrap, uint64(wrap), uint64(wrap))
}

// reachable is a number, or the oldest that is in reach.
func (l *Ledger) reachable(x XID) XID {
	if l.Newest > reach {
		return max(x, l.Newest-reach)
	}
	return x
}

// Before is SQL that holds for rows in reach with numbers below x, however old x is. A stored number never advances,
// and once it is out of reach, the 2^31 numbers below it end in the same 32 bits as those of the newest rows.
func (l *Ledger) Before(x XID) string {
	oldest := l.reachable(0)
	return oldest.between(max(x, oldest))
}

// Before is SQL that holds for rows in reach with numbers below x, which must be from the current pass. See Ledger.Before.
func (x XID) Before() string {
	if x < reach { // no number has wrapped yet
		return fmt.Sprintf("(xmin::text::int8 < %d)", uint64(x))
	}
	return fmt.Sprintf("(%s < %d)", offset(x-reach), uint64(reach))
}

// between is SQL that holds for rows with numbers in [x, to).
func (x XID) between(to XID) string {
	return fmt.Sprintf("(%s < %d)", offset(x), uint64(to-x))
}
