package relay

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/engine/source"
	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
)

// parentLookupTimeout bounds the time for which the stream is not read.
const parentLookupTimeout = 10 * time.Second

// parentLookup returns pipeline.Feed.Parent. It is needed only for a table that is newer than the
// watcher's last sample, so it keeps no connection.
func (r *Relay) parentLookup(ctx context.Context, info source.Info) func(uint32) (uint32, dbstate.Name, error) {
	if info.Kind != source.KindStream {
		return nil
	}
	return func(child uint32) (oid uint32, name dbstate.Name, err error) {
		err = pgsession.WithConn(ctx, r.cfg.Replication.Dial, parentLookupTimeout, func(ctx context.Context, conn *pgx.Conn) (err error) {
			oid, name, err = dbstate.Parent(ctx, conn, r.cfg.Replication.Tables.Match, child)
			return err
		})
		return oid, name, err
	}
}
