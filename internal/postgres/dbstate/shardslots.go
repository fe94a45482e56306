package dbstate

import (
	"context"
	"fmt"
	"regexp"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
)

// The names of a sharded deployment's slots are slot.name with a suffix such as _0_of_2. No program reads them under
// slot.name, so each refuses to work until the migration has delivered their events and dropped them.
const (
	// ShardSuffixPattern matches that suffix.
	ShardSuffixPattern = `_[0-9]+_of_[0-9]+$`
	// ShardMigration has the steps.
	ShardMigration = "docs/upgrading.md#replacing-shards-with-one-slot"
	// ReasonShardSlots is the reason of the refusal.
	ReasonShardSlots = "shards_other"
)

var shardSuffix = regexp.MustCompile(ShardSuffixPattern)

// CutShardSuffix returns the name from which that of a shard's slot or publication was derived.
func CutShardSuffix(name string) (base string, found bool) {
	base = shardSuffix.ReplaceAllString(name, "")
	return base, base != name
}

// ShardSlots are the names of the slots of shards.
type ShardSlots []string

// ReadShardSlots finds those of the named relays in this database.
func ReadShardSlots(ctx context.Context, conn *pgx.Conn, relays ...string) (slots ShardSlots, _ error) {
	err := conn.QueryRow(ctx, `SELECT ARRAY(SELECT slot_name::text FROM pg_catalog.pg_replication_slots WHERE database = current_database()
		AND slot_name::text ~ $1 AND regexp_replace(slot_name::text, $1, '') = ANY ($2::text[]) ORDER BY 1)`, ShardSuffixPattern, relays).Scan(&slots)
	if err != nil {
		return nil, fmt.Errorf("look for the replication slots of shards: %w", err)
	}
	return slots, nil
}

// Refusal is nil if there are none.
func (s ShardSlots) Refusal() error {
	if len(s) == 0 {
		return nil
	}
	return &repair.Procedure{
		Cause: fmt.Errorf("the replication slots of shards (%s) may hold undelivered events", strings.Join(s, ", ")),
		Steps: []repair.Step{repair.Do("Do not drop them. Deliver their events and replace them with one slot, as the link describes")},
		Link:  ShardMigration,
	}
}
