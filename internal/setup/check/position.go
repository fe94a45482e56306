package check

import (
	"context"
	"maps"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/internal/progress/cursor"
)

// changedPosition warns about progress that seems to count another column than table.field.position.
func (n *notes) changedPosition(ctx context.Context, conn *pgx.Conn) error {
	store := progress.StoreOf(n.Polling)
	access, err := progress.ReadAccess(ctx, conn, store.Table, "")
	if err != nil || !access.CanRead() {
		return err
	}
	rows, err := store.LoadSummary(ctx, conn)
	if err != nil {
		return err
	}
	// A stream without slot recovery leaves its positions outdated, and does not use them.
	rows = slices.DeleteFunc(rows, func(r progress.Row) bool {
		return r.Mode == string(progress.Streams) && !r.Checkpointed && r.Version > 0
	})
	rivals, err := dbstate.RivalColumns(ctx, conn, progress.OIDs(rows), store.Position)
	if err != nil || len(rivals) == 0 {
		return err
	}
	tables, err := cursor.DescribeAll(ctx, conn, store.Position, slices.Collect(maps.Keys(rivals)))
	if err != nil {
		return err
	}
	for _, row := range rows {
		t := tables[row.OID]
		if t == nil {
			continue
		}
		changed, err := row.CountsRival(ctx, conn, t, rivals[row.OID])
		if err != nil && errclass.Reason(err) != repair.ReasonPrivilege { // the verdict reports a missing privilege
			return err
		}
		if changed {
			n.warnAboutColumn(t, rivals[row.OID])
		}
	}
	return nil
}

func (n *notes) warnAboutColumn(t *cursor.Table, former string) {
	const steps = progress.ColumnChangeSteps
	remedy, option := "follow "+steps+" before you start it", ""
	if former != "" {
		remedy, option = "change it back unless you have followed "+steps, repair.Setting("table.field.position", former)
	}
	n.warn("position", option, "the stored progress of %s does not fit column %s. If you changed %s, the relay would send old rows again "+
		"or skip waiting ones, so %s", t.Name, t.Position, repair.Option("table.field.position"), remedy)
}
