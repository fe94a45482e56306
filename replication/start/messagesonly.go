package start

import (
	"context"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/internal/progress/pinnedsql"
)

// A message prefix withdraws the default of table.include.list, so adding one can leave a relay without the table that it
// has relayed so far. Such a table stays in Facts.Tables, where the guard for unlisted tables finds it. The relay passes
// over the rows of other tables, with a warning.

var defaultOutbox = dbstate.Name{Schema: "public", Table: "outbox"}

// readRelayed returns the published tables that this relay may have relayed or was set up for, with their members.
func (f *Facts) readRelayed(ctx context.Context, conn *pgx.Conn, cfg *Config, all []dbstate.Relation) (map[uint32]bool, error) {
	published := slices.DeleteFunc(slices.Clone(all), func(r dbstate.Relation) bool { return f.scope.Entry(r).Coverage != dbstate.Published })
	if len(published) == 0 {
		return nil, nil
	}
	var rows []progress.Listing
	locked, err := pinnedsql.UnlessLocked(ctx, conn, func() (err error) {
		rows, err = cfg.progressRows(ctx, conn)
		return err
	})
	if err != nil {
		return nil, err
	}
	isTracked := func(oid uint32) bool {
		return slices.ContainsFunc(rows, func(row progress.Listing) bool { return row.OID == oid })
	}
	if !locked { // A publication of all tables can have thousands, and the watch repeats this every few seconds.
		marked, err := dbstate.Marked(ctx, conn)
		if err != nil {
			return nil, err
		}
		published = slices.DeleteFunc(published, func(r dbstate.Relation) bool { return !isTracked(r.OID) && !marked[r.OID] && r.Name != defaultOutbox })
	}
	tables, err := dbstate.Describe(ctx, conn, published, dbstate.Details{Access: true})
	if err != nil {
		return nil, err
	}
	slot, _ := f.scope.Slot()
	var roots []dbstate.Relation
	for _, t := range tables {
		publishedByRelay := slot == cfg.Slot && t.Name == defaultOutbox && f.scope.Entry(t.Relation).Named
		// If the progress table cannot give the answer, a row must wait, unless the table is another relay's.
		unknown := locked || (cfg.Progress == (dbstate.Name{}) && t.Name == defaultOutbox)
		mayBeTracked := unknown && len(t.MarkedBy()) == 0
		if isTracked(t.OID) || mayBeTracked || publishedByRelay || t.HasMark(cfg.Slot) {
			roots = append(roots, t.Relation)
		}
	}
	outboxes, err := dbstate.ResolveRelations(ctx, conn, roots)
	relayed := map[uint32]bool{}
	for oid, members := range outboxes {
		relayed[oid] = true
		for _, m := range members {
			relayed[m.OID] = !m.Partition
		}
	}
	return relayed, err
}

// progressRows returns none if the role cannot read the progress table, and so cannot have used it.
func (c *Config) progressRows(ctx context.Context, conn *pgx.Conn) ([]progress.Listing, error) {
	if c.Progress == (dbstate.Name{}) {
		return nil, nil
	}
	access, err := progress.ReadAccess(ctx, conn, c.Progress, "")
	if err != nil || !access.CanRead() {
		return nil, err
	}
	return progress.Store{Table: c.Progress, Relay: c.Slot, Position: c.Selection.Position}.List(ctx, conn)
}

// separateIgnored leaves only the relayed tables in Tables.
func (f *Facts) separateIgnored(relayed map[uint32]bool) {
	f.ignored = slices.DeleteFunc(slices.Clone(f.Tables), func(t Table) bool { return relayed[t.OID] })
	f.Tables = slices.DeleteFunc(f.Tables, func(t Table) bool { return !relayed[t.OID] })
}

// tablesBesideMessages warns at startup. The watch is spared this, because an old table that gets no more rows is no
// reason to be not ready.
func (j *judge) tablesBesideMessages() {
	const cause = "publication %q includes %s, %s. With a message prefix, table.include.list has no default, so %s; " +
		"if the application writes events to it, set %s"
	warn := func(tables []Table, history, consequence string) {
		for i := range tables {
			if t := &tables[i]; j.mayBeOutbox(t) {
				j.caution("table", cause, j.cfg.Publication, t, history, consequence, repair.Setting("table.include.list", dbstate.Pattern(dbstate.Name{Schema: t.Schema, Table: t.Name})))
			}
		}
	}
	warn(j.Tables, "which may be an outbox of this relay", "replication will stop at its next row")
	warn(j.ignored, "which has the columns of an outbox", "its rows are not relayed")
}
