package check

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/engine/source"
	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
)

// newerPublication warns if the slot may have changes from before its publication, which PostgreSQL cannot decode.
func (n *notes) newerPublication(ctx context.Context, conn *pgx.Conn) error {
	f := n.facts
	if f == nil || f.Slot == nil || f.Publication == nil || f.Publication.Age > f.Slot.XminAge || n.verdict.About(source.AboutPublication) != nil {
		return nil
	}
	// A reader of the slot reports such changes itself, and a recovery would send their events from the table.
	if f.Slot.Active || (n.Recover && n.verdict.About(source.AboutFailover) == nil) {
		return nil
	}
	// A new slot inherits the catalog_xmin of older slots. So in a migration from another plugin, it always seems older than its publication.
	if migrating, err := dbstate.HasSlotWithoutPublication(ctx, conn); migrating || err != nil {
		return err
	}
	n.warn("publication", "", "%q may be newer than the unread changes of slot %q, which is normal after a first start or ALTER PUBLICATION. "+
		"Only if it was dropped and recreated while events were written, the relay will exit with code 3 at the first of them",
		n.Replication.Publication, n.Replication.Slot)
	return nil
}
