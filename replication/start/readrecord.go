package start

import (
	"context"

	"github.com/jackc/pglogrepl"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
)

// readRecord must follow the reading of the slot. A failed query must not count as an empty record, which would
// make a replaced slot look intact. The one exception is a locked progress table: an existing slot is then
// streamed, and its position is judged once the table is free.
func (s *Session) readRecord(ctx context.Context, f *Facts) (err error) {
	if s.cfg.Progress == (dbstate.Name{}) || f.Standby {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	f.record, err = s.cfg.store().LoadSlotRecord(ctx, s.sql)
	switch {
	case f.Slot != nil && pgsession.IsLockTimeout(err):
		f.recordLocked = true
		return nil
	case err != nil:
		return err
	case f.Slot == nil:
		return s.readPeers(ctx, f)
	}
	return s.cfg.store().ReadFailover(ctx, s.sql, &f.record, pglogrepl.LSN(f.Slot.ConfirmedFlushLSN), s.history.History())
}

// noteUnchecked remembers the position from which a stream begins while the record is locked. Later sessions trust what
// this process has confirmed, so they would not notice that the slot was moved before that.
func (s *Session) noteUnchecked(f *Facts, at pglogrepl.LSN) {
	m := s.memory
	switch {
	case !f.recordLocked:
		m.unchecked = 0
	case m.unchecked == 0 && !m.confirmed(f, at):
		m.unchecked = at
	}
	s.report.Unchecked(m.unchecked)
}

// confirmed reports that this process has confirmed a position on the same server.
func (m *Memory) confirmed(f *Facts, at pglogrepl.LSN) bool {
	return f.sameServer(m.Position) && at <= m.Position.Confirmed
}
