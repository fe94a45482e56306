package deployment

import (
	"context"
	"errors"

	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// AgeSlot waits until the slot's restart_lsn has passed the current WAL position, as it does within a minute on a
// server in use. A young slot hides mistakes in comparisons with that position. A relay must be streaming.
func (d *Deployment) AgeSlot() {
	d.t.Helper()
	now := Query[string](d, `SELECT pg_current_wal_insert_lsn()::text`)
	wait.Until(d.t, Timeout, "the slot's restart_lsn advances", func(context.Context) error {
		d.Exec(`CHECKPOINT`) // it logs a point from which decoding can restart
		DB(d.Server).AwaitConfirmed(d.t, "outbox_relay", nil)
		if !Query[bool](d, `SELECT restart_lsn > $1::text::pg_lsn FROM pg_replication_slots WHERE slot_name = 'outbox_relay'`, now) {
			return errors.New("it is still before " + now)
		}
		return nil
	})
}
