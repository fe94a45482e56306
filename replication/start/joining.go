package start

import (
	"context"
	"errors"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/progress"
)

// A table that joins an accepted slot may have rows that the slot lacks. It must not stop the other tables, so a start
// only sends such rows if the operator has chosen that. Otherwise the stream begins, and its Admission withholds the table.

// polls reports that polling sends the rows of a table that has been set up.
func (c *Config) polls() bool { return c.Recover || c.ToPolling }

// published returns the outboxes whose new rows reach the slot. Another one can gain rows that the slot lacks, so it cannot be accepted.
func (f *Facts) published() []Table { return published(f.outboxes()) }

func published(tables []Table) []Table {
	return slices.DeleteFunc(slices.Clone(tables), func(t Table) bool { return !t.Published })
}

// startsWith reports whether a stream that begins now would accept a table without a search.
func (s *Session) startsWith(record *progress.SlotRecord, t Table) bool {
	return record.Tables.Presumes(t.OID) || record.Tables.Has(t.OID, s.cfg.polls())
}

// readJoining searches the tables that are not accepted, if the result can change what the start does. A Look always searches them.
func (s *Session) readJoining(ctx context.Context, f *Facts) (err error) {
	if !f.record.Writable || !created(f.Slot) || f.unreadableSlot(f.Slot) {
		return nil
	}
	tables := slices.DeleteFunc(f.published(), func(t Table) bool { return s.startsWith(&f.record, t) })
	looks, sends := s.memory == nil, s.cfg.sendsRows() && !s.cfg.JoiningPostponed
	if len(tables) > 0 && (looks || (!f.Slot.Active && (sends || s.judge(f).takesOnTrust(tables)))) {
		f.joining, err = findLacking(ctx, s.sql, s.cfg, f.Slot, tables)
	}
	return err
}

// takesOnTrust reports that the relay's first checkpoint would cover the existing rows of one of some tables that
// are not accepted. That would accept the table, so the question must stop the start.
func (j *judge) takesOnTrust(tables []Table) bool {
	return j.cfg.polls() && slices.ContainsFunc(tables, func(t Table) bool { return j.record.Tables.IsFresh(t.OID) })
}

// joiningChoice is the question about tables that have joined with rows. The setup is an answer if it would
// add progress rows from which slot recovery sends them, which takes an earlier checkpoint.
func (f *Facts) joiningChoice(cfg *Config, record *progress.SlotRecord, lacking lackingRows) error {
	choice := progress.ChooseSnapshotMode(lacking.names())
	choice.Details = append(lacking.explain(cfg),
		"The new events of such a table wait in the slot, which retains their WAL, until you choose and restart the relay")
	if cfg.Recover && record.Checkpointed {
		choice.Alternatives = slices.Insert(choice.Alternatives, 0, repair.Do("To send them by slot recovery, "+repair.RunSetup()))
	}
	if denied, found := errors.AsType[*repair.Problem](f.mayRead(lacking.tables)); found {
		grant := repair.Run("The relay can neither examine nor send rows that it may not read. To grant access, which needs no restart", denied.SQL...)
		choice.Alternatives = slices.Insert(choice.Alternatives, 0, grant)
	}
	return choice.Problem()
}

// acceptSnapshotted accepts the tables whose rows the snapshot has sent.
func (s *Session) acceptSnapshotted(ctx context.Context, conn *pgx.Conn) error {
	record := &s.Facts.record
	if !record.Writable {
		return nil
	}
	accepted := slices.DeleteFunc(s.Facts.outboxes(), func(t Table) bool {
		sent := t.Published && slices.Contains(oidsOf(s.Snapshot.tables), t.OID)
		return !sent && !record.Tables.Has(t.OID, s.cfg.polls())
	})
	return s.cfg.store().ListTables(ctx, conn, oidsOf(accepted))
}
