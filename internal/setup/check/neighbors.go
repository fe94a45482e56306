package check

import (
	"context"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/internal/progress/eligibility"
)

// walLimit is the setting that bounds the WAL of every slot, and the name of the finding about it.
const walLimit = "max_slot_wal_keep_size"

// nameOtherSlots adds to the advice for a WAL limit the slots that it could invalidate too.
func (n *notes) nameOtherSlots(ctx context.Context, conn *pgx.Conn) error {
	at := slices.IndexFunc(n.found, func(f Finding) bool { return f.Check == n.side+walLimit })
	if at < 0 {
		return nil
	}
	names, err := dbstate.OtherSlots(ctx, conn, n.Replication.Slot)
	if len(names) > 0 {
		n.found[at].Message += ". The other slots are: " + strings.Join(names, ", ")
	}
	return err
}

// otherReaders warns, before the first repair that is -setup, about what that would add to publications that others may read.
func (n *notes) otherReaders(ctx context.Context, conn *pgx.Conn, outboxes []*eligibility.Table) error {
	at := slices.IndexFunc(n.found, runsSetup)
	if at < 0 {
		return nil
	}
	publications, err := dbstate.SharedPublications(ctx, conn, n.Replication.Slot, n.Replication.Publication)
	if err != nil || len(publications) == 0 {
		return err
	}
	progressTable, err := progress.ReadAccess(ctx, conn, n.Polling.Progress, "")
	if err != nil {
		return err
	}
	warnings := notes{Config: n.Config, side: n.side}
	for _, p := range publications {
		if !progressTable.Exists && n.Polling.Progress != (dbstate.Name{}) && p.GetsNewTable(n.Polling.Progress.Schema) {
			warnings.warn("other_readers", "", "%s", repair.SharedTables(p.Name, "the tables that -setup would create, such as "+n.Polling.Progress.String()))
		}
		gains := func(t *eligibility.Table) bool { return lacksPosition(t) && p.GetsNewColumn(&t.Table) }
		if i := slices.IndexFunc(outboxes, gains); i >= 0 {
			warnings.warn("other_readers", "", "%s", repair.SharedColumn(p.Name,
				"the column "+n.Polling.Position+" that -setup would add to "+outboxes[i].String()+" for polling or slot recovery"))
		}
	}
	n.found = slices.Insert(n.found, at, warnings.found...)
	return nil
}
