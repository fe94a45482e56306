package start

import (
	"context"
	"errors"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/outbox-relay/outbox-relay/replication"
)

// readRecord must follow the reading of the slot. A table that cannot be read says nothing.
func (s *Session) readRecord(ctx context.Context, f *Facts) (err error) {
	if s.cfg.Progress == (replication.Name{}) || f.Standby {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	f.record, err = s.cfg.store().LoadSlotRecord(ctx, s.sql)
	if err == nil {
		err = s.readPeers(ctx, f)
	}
	if _, rejected := errors.AsType[*pgconn.PgError](err); rejected && !s.sql.IsClosed() {
		return nil
	}
	return err
}
