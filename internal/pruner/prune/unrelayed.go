package prune

import (
	"context"
	"fmt"
	"slices"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/pruner/catalog"
)

// A slot proves that a relay has read past a row, and not that it has sent the row. So if the publication is wider than
// the relay's tables, as with FOR ALL TABLES, the rows of any table in the pruner's list count as delivered.

// RelaySelection is what a shared file says about the tables of its relay.
type RelaySelection struct {
	Slot   string
	Filter dbstate.Filter
	// IsDefault reports that the file has no list. The relay may then have one from a flag or a variable.
	IsDefault bool
}

func (s *RelaySelection) match(name dbstate.Name) bool {
	return s.Filter.Match(name.Schema, name.Table)
}

// warnAboutUnrelayed warns about the tables that are pruned although no listed relay seems to send their rows.
func (r *round) warnAboutUnrelayed(ctx context.Context) error {
	suspects := slices.DeleteFunc(r.outboxes(), (*pass).seemsRelayed)
	if len(suspects) == 0 {
		return nil
	}
	var selected []*dbstate.Table
	var rows catalog.ProgressRows
	err := r.transact(ctx, func(ctx context.Context) (err error) {
		if rows, err = r.cfg.Progress.Load(ctx, r.conn, r.cfg.names()); err == nil && r.cfg.Relay != nil {
			selected, err = dbstate.Outboxes(ctx, r.conn, r.cfg.Relay.match, dbstate.Details{})
		}
		return err
	})
	if err != nil {
		return err
	}
	var sign string
	switch {
	case r.cfg.Relay != nil && (!r.cfg.Relay.IsDefault || len(selected) > 0):
		sign = "the relay's options in the shared file do not select it"
	case slices.ContainsFunc(r.cfg.names(), func(relay string) bool { return len(rows[relay]) > 0 }):
		sign = r.cfg.Progress.Table.String() + " has rows only for other tables"
	default:
		return nil
	}
	for _, s := range suspects {
		if !slices.ContainsFunc(selected, func(t *dbstate.Table) bool { return sharesRows(t, s.table.OID) }) {
			s.warn(fmt.Errorf("%s does not seem to be relayed, because %s, but its rows are deleted as if they were delivered; "+
				"unless a relay sends them, leave it out of the pruner's %s", s.table.Name, sign, repair.Option("table.include.list")))
		}
	}
	return nil
}

// seemsRelayed reports whether the shared file, a progress row or the setup's mark gives the table to a listed relay.
func (s *pass) seemsRelayed() bool {
	file := s.cfg.Relay
	if file != nil && file.match(s.table.Name) {
		return true
	}
	return slices.ContainsFunc(s.cfg.names(), func(relay string) bool {
		hasRow := slices.ContainsFunc(s.readers, func(reader catalog.Reader) bool { return reader.Relay == relay })
		removed := file != nil && file.Slot == relay && !file.IsDefault // from the relay's list, which leaves the traces of its setup
		_, current := s.progress[relay]
		return current || (!removed && (hasRow || s.table.HasMark(relay)))
	})
}

// sharesRows reports whether a table is a partition or a child of an outbox, or its partitioned root.
func sharesRows(outbox *dbstate.Table, table uint32) bool {
	return outbox.Root() == table || slices.ContainsFunc(outbox.Members, func(m dbstate.Member) bool { return m.OID == table })
}
