package start

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/postgres/shard"
	"github.com/outbox-relay/outbox-relay/internal/postgres/slotguard"
	"github.com/outbox-relay/outbox-relay/replication"
)

// A sharded relay treats its own slot and publication like any other relay. In addition, the first one to start creates
// those of all shards before it streams, so that the events of a shard whose relay starts later wait in its slot.

const (
	createShardSlots Step = "create the slots of the other shards"

	// rowFilterMajor is the first PostgreSQL version whose publications have row filters.
	rowFilterMajor = 15
)

// shardFacts holds the slots and publications that may belong to shards, whatever their shard count.
type shardFacts struct {
	slots        map[string]*Slot // includes snapshot markers
	publications map[string]Publication
	firstStart   bool // this session found that no shard had a slot
}

// shardMember is one shard of the configured set.
type shardMember struct {
	index       int
	slot        string
	publication string
}

func (c *Config) sharded() bool { return c.Shard.Count > 1 }

// baseNames returns slot.name and publication.name without this relay's shard suffix.
func (c *Config) baseNames() (slot, publication string) {
	if !c.sharded() {
		return c.Slot, c.Publication
	}
	return shard.Base(c.Slot), shard.Base(c.Publication)
}

// shardMembers returns all shards, or nil for an unsharded relay.
func (c *Config) shardMembers() []shardMember {
	if !c.sharded() {
		return nil
	}
	slot, publication := c.baseNames()
	members := make([]shardMember, c.Shard.Count)
	for i := range members {
		members[i] = shardMember{index: i, slot: shard.Name(slot, i, len(members)), publication: shard.Name(publication, i, len(members))}
	}
	return members
}

func (c *Config) otherShards() []shardMember {
	return slices.DeleteFunc(c.shardMembers(), func(m shardMember) bool { return m.slot == c.Slot })
}

func (f *Facts) readShards(ctx context.Context, conn *pgx.Conn, cfg *Config) error {
	var slots, publications []byte
	_, publication := cfg.baseNames()
	// All logical slots are read, because the marker of a long slot name does not begin with that name.
	err := sampleRow(ctx, conn, `SELECT
		(SELECT coalesce(jsonb_object_agg(slot_name, to_jsonb(s)), '{}')::text
			FROM pg_catalog.pg_replication_slots s WHERE database = current_database()),
		(SELECT coalesce(jsonb_object_agg(pubname, jsonb_build_object(
				'Owned', pg_has_role(pubowner, 'USAGE'), 'Comment', obj_description(oid, 'pg_publication'))), '{}')::text
			FROM pg_catalog.pg_publication WHERE starts_with(pubname::text, $1))`, publication).Scan(&slots, &publications)
	if err == nil {
		err = errors.Join(json.Unmarshal(slots, &f.shards.slots), json.Unmarshal(publications, &f.shards.publications))
	}
	if err == nil && cfg.sharded() {
		err = f.readShardKeys(ctx, conn, cfg)
	}
	if err != nil {
		return fmt.Errorf("query the slots and publications of shards: %w", err)
	}
	return nil
}

// readShardKeys sets the row filter of each outbox table whose key column can be hashed.
func (f *Facts) readShardKeys(ctx context.Context, conn *pgx.Conn, cfg *Config) error {
	oids, tables := f.byOID(func(t *Table) bool { return t.Chosen })
	var tableOID, typeOID uint32
	var column string
	return sampleRows(ctx, conn, []any{&tableOID, &typeOID, &column}, func() error {
		if hash, supported := shard.KeyHash(column, typeOID); supported {
			tables[tableOID].shard = shard.Filter{Hash: hash, Index: cfg.Shard.Index, Count: cfg.Shard.Count}
		}
		return nil
	}, `SELECT attrelid, atttypid, pg_catalog.quote_ident(attname) FROM pg_catalog.pg_attribute
		WHERE attrelid = ANY ($1) AND attname = $2 AND attnum > 0`, oids, cfg.Shard.Key)
}

// shardCondition selects this relay's rows. It is empty for an unsharded relay.
func (t *Table) shardCondition() string {
	if t.shard == (shard.Filter{}) {
		return ""
	}
	return t.shard.String()
}

// publicationEntry is the table as CREATE or ALTER PUBLICATION must list it for the shard with this index.
func (t *Table) publicationEntry(index int) string {
	filter := t.shard
	if filter == (shard.Filter{}) {
		return t.quoted()
	}
	filter.Index = index
	return t.quoted() + " WHERE " + filter.String()
}

// shardPublicationsSQL creates the missing publications of all shards.
func shardPublicationsSQL(cfg *Config, f *Facts) (statements []string) {
	for _, member := range cfg.shardMembers() {
		if _, exists := f.shards.publications[member.publication]; !exists {
			memberConfig := *cfg
			memberConfig.Publication, memberConfig.Shard.Index = member.publication, member.index
			statements = append(statements, singlePublicationSQL(&memberConfig, f))
		}
	}
	return statements
}

// shardSlotCount returns how many of the configured shards have a slot that is completely created.
func (f *Facts) shardSlotCount(cfg *Config) (count int) {
	for _, member := range cfg.shardMembers() {
		if f.shards.slots[member.slot].created() {
			count++
		}
	}
	return count
}

func (s *Slot) created() bool { return s != nil && s.ConfirmedFlushLSN != 0 }

// IdleShards returns the slots of other shards that no relay is reading.
func (f *Facts) IdleShards(cfg *Config) (slots []string) {
	for _, member := range cfg.otherShards() {
		if slot := f.shards.slots[member.slot]; slot != nil && !slot.Active {
			slots = append(slots, member.slot)
		}
	}
	return slots
}

// checkShards validates a sharded relay's set. Another shard's failure is reported but does not stop this one.
func (j *judge) checkShards() {
	if !j.cfg.sharded() {
		return
	}
	j.note("shards", !j.memory.HadSlot, j.checkShardSupport())
	missing := shardPublicationsSQL(j.cfg, j.Facts)
	if len(missing) == j.cfg.Shard.Count && j.shardSlotCount(j.cfg) == 0 {
		return // first start
	}
	if len(missing) > 0 {
		j.note("shards", j.Publication == nil || j.Slot == nil, j.unpublishedShards(missing))
	}
	for _, member := range j.cfg.otherShards() {
		slot := j.shards.slots[member.slot]
		if _, lost := slot.Lost(); lost || slot == nil && !j.shardNeedsSetup(member) {
			j.note("shards", false, replication.Human.Problem("shard_missing",
				"replication slot %q is missing or lost, so the events of shard %d are not relayed; start that shard's relay for recovery steps",
				member.slot, member.index))
		}
	}
}

// unpublishedShards reports the shards whose publications the statements create.
func (j *judge) unpublishedShards(statements []string) error {
	procedure := repair.Procedure{
		Cause: replication.Configuration.Problem("shards_incomplete",
			"%d of %d shards have no publication, so their new events are not relayed", len(statements), j.cfg.Shard.Count),
		Details: []string{"If " + repair.Option("publication.name") + " was changed, restore the previous value instead of these steps"},
		Steps: []repair.Step{
			repair.Do(repair.StopWriters + repair.AndStopPruner),
			repair.Run("To create the publications", statements...),
			repair.Do(slotguard.DropWarning + ". To accept that, stop those shards' relays and drop their slots, which cannot be read across the gap"),
			repair.Do("To resend the rows that are still in the table, start those relays once with", repair.With("snapshot.mode", "when_needed").String()).
				WithUnsortedSnapshot(),
			repair.Do("Wait until each of them " + repair.StreamingSignal),
			repair.Do(repair.StartWriters + ". " + repair.WriteAgain),
			repair.Do("Remove the added option, and restart the pruner"),
		},
		Link: repair.UndecodableSlotGuide,
	}
	return procedure.Problem()
}

func (j *judge) checkShardSupport() error {
	if j.Major() < rowFilterMajor {
		return replication.Configuration.Problem("unsupported",
			"shard.count requires the row filters of PostgreSQL %d, but the server runs %s; use one unsharded relay", rowFilterMajor, j.Version)
	}
	for _, table := range j.outboxes() {
		if table.shardCondition() == "" {
			return replication.Configuration.Problem("shard_key",
				"cannot shard %s by column %q: it is missing or has an unsupported type; set table.field.event.key to a column of one of the types %s",
				&table, j.cfg.Shard.Key, shard.SupportedKeyTypes)
		}
	}
	return nil
}

// checkShardFilter rejects a published table whose row filter is not that of this relay's shard.
func (j *judge) checkShardFilter(t *Table) error {
	if actual, _ := shard.ParseFilter(t.Filter); actual == t.shard {
		return nil
	}
	return unpublishedRows(fmt.Errorf("publication %q does not select the rows of shard %d in %s: its row filter is %q, expected %q",
		j.cfg.Publication, j.cfg.Shard.Index, t, t.Filter, t.shardCondition()), j.republish(t)...)
}

// shardNeedsSetup reports whether a first start has yet to create the shard's slot or record it on the publication.
// A slot that existed before is never recreated here, because that would hide lost events.
func (f *Facts) shardNeedsSetup(member shardMember) bool {
	publication, exists := f.shards.publications[member.publication]
	if !f.shards.slots[member.slot].created() {
		return exists && (publication.Comment == commentNoSlot || f.shards.firstStart)
	}
	return publication.Comment == commentNoSlot && publication.Owned && !f.Standby
}

// readFacts is Read, with the corrections that a first start of shards needs.
func (s *Session) readFacts(ctx context.Context) (*Facts, error) {
	f, err := Read(ctx, s.sql, s.cfg)
	if err == nil && f.Publication == nil && f.shardSlotCount(s.cfg) > 0 {
		// Slots are not transactional: another shard may have created publications and slots since the snapshot began.
		f, err = Read(ctx, s.sql, s.cfg)
	}
	if err != nil {
		return nil, err
	}
	// Publications that an operator created have no comment to prove a first start, so the session remembers it.
	count := f.shardSlotCount(s.cfg)
	wasFirst := s.Facts != nil && s.Facts.shards.firstStart
	f.shards.firstStart = count == 0 || wasFirst && count < s.cfg.Shard.Count
	return f, nil
}

// setUpOtherShards copies this relay's slot, which has not been read yet, for each shard that lacks one. The step is
// repeated until all exist, so relays may start concurrently or be killed at any point.
func (s *Session) setUpOtherShards(ctx context.Context, f *Facts) error {
	for _, member := range s.cfg.otherShards() {
		var err error
		switch {
		case !f.shardNeedsSetup(member):
		case f.shards.slots[member.slot].created():
			err = s.exec(ctx, "record a shard's slot on its publication", commentSQL(member.publication, commentSlot+member.slot))
		case s.cfg.Snapshot.wanted():
			// The slot must start at its own marker, from which the shard's relay may already have exported a snapshot.
			marker := MarkerName(member.slot)
			err = errors.Join(s.copyShardSlot(ctx, member, s.cfg.Slot, marker), s.copyShardSlot(ctx, member, marker, member.slot))
		default:
			err = s.copyShardSlot(ctx, member, s.cfg.Slot, member.slot)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// copyShardSlot does nothing if the source is still being created or another relay was faster.
func (s *Session) copyShardSlot(ctx context.Context, member shardMember, from, to string) error {
	err := s.exec(ctx, "create replication slot "+to, `SELECT pg_catalog.pg_copy_logical_replication_slot(slot_name, $2::text::name)
		FROM pg_catalog.pg_replication_slots WHERE slot_name = $1 AND confirmed_flush_lsn IS NOT NULL
			AND NOT EXISTS (SELECT FROM pg_catalog.pg_replication_slots WHERE slot_name::text IN ($2::text, $3::text))`, from, to, member.slot)
	const duplicateObject = "42710"
	if pgErr, ok := errors.AsType[*pgconn.PgError](err); ok && pgErr.Code == duplicateObject {
		return nil
	}
	return err
}

// afterShardStep simulates a step for Plan: it gives every shard a publication with the comment, and the slot if not nil.
func (f *Facts) afterShardStep(cfg *Config, comment string, slot *Slot) {
	f.shards = shardFacts{slots: map[string]*Slot{}, publications: map[string]Publication{}}
	for _, member := range cfg.shardMembers() {
		f.shards.publications[member.publication] = Publication{Comment: comment}
		f.shards.slots[member.slot] = slot
	}
}

// firstStartCommentsSQL marks the new publications of all shards as never having had a slot.
func firstStartCommentsSQL(cfg *Config) string {
	statements := []string{commentSQL(cfg.Publication, commentNoSlot)}
	for _, member := range cfg.otherShards() {
		statements = append(statements, commentSQL(member.publication, commentNoSlot))
	}
	return strings.Join(statements, "; ")
}
