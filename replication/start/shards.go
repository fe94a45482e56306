package start

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
)

func (f *Facts) readShardSlots(ctx context.Context, conn *pgx.Conn, cfg *Config) (err error) {
	f.shardSlots, err = dbstate.ReadShardSlots(ctx, conn, cfg.Slot)
	return err
}

// readDraining finds out whether the relay empties a shard's slot for the migration to one slot, which has removed the
// tables from the shard's publication. The names alone do not prove that, because any relay may have such a name.
func (f *Facts) readDraining(ctx context.Context, conn *pgx.Conn, cfg *Config) error {
	name, ofShard := dbstate.CutShardSuffix(cfg.Slot)
	if !ofShard {
		return nil
	}
	slots, err := dbstate.ReadSlots(ctx, conn, name)
	if err != nil {
		return err
	}
	successor := slots[name]
	f.drainsShard = created(successor) && successor.Database == f.Database
	return nil
}

// shardStillPublished replaces the usual repair for a row filter. Without its filter, this shard would send the new
// events of the other shards before their waiting ones.
func shardStillPublished(cause error) error {
	return &repair.Procedure{
		Cause: errclass.Configuration.Problem(repair.ReasonPublicationShape, "%w", cause),
		Steps: []repair.Step{repair.Do("If it belongs to a shard, do not remove the filter. Replace the shards with one slot, as the link describes")},
		Link:  dbstate.ShardMigration,
	}
}
