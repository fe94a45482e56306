package verify

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
)

// CountUndelivered counts the snapshot's dead letters that CloseDeadLetters would leave open. It needs no write access,
// and may be called after Close.
func (d *Database) CountUndelivered(ctx context.Context, plan *Plan) (undelivered int64, _ error) {
	err := pgsession.WithConn(ctx, d.cfg.Polling.Dial, pgsession.NoTimeout, func(ctx context.Context, conn *pgx.Conn) error {
		for _, t := range d.tables {
			if t.listedSQL() == "" {
				continue
			}
			set := t.recorded.OpenSet
			set.Positions = string(t.staysOpen(plan).Multirange())
			count, err := d.store().CountOpen(ctx, conn, set)
			if err != nil {
				return err
			}
			undelivered += count.Rows
		}
		return nil
	})
	return undelivered, err
}
