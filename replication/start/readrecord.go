package start

import (
	"context"

	"github.com/jackc/pglogrepl"

	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/replication"
)

// readRecord must follow the reading of the slot. A failed query must not count as an empty record, which would
// make a replaced slot look intact. The one exception is a locked progress table: an existing slot is then
// streamed, and the relay logs that it is unprotected.
func (s *Session) readRecord(ctx context.Context, f *Facts) (err error) {
	if s.cfg.Progress == (replication.Name{}) || f.Standby {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	f.record, err = s.cfg.store().LoadSlotRecord(ctx, s.sql)
	switch {
	case f.Slot != nil && pgsession.IsLockTimeout(err):
		return nil
	case err != nil:
		return err
	case f.Slot == nil:
		return s.readPeers(ctx, f)
	}
	return s.cfg.store().ReadFailover(ctx, s.sql, &f.record, pglogrepl.LSN(f.Slot.ConfirmedFlushLSN), progress.HistoryOf(s.history))
}
