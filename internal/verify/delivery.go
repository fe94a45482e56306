package verify

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/base/backoff"
	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/replication/start"
)

// SQL conditions for Row.Pending.
const (
	nonePending = "false"
	allPending  = "true"
)

const deliveryPollInterval = 200 * time.Millisecond

// delivery is how far the relay has come with the snapshot's rows.
type delivery struct {
	pending string // SQL condition for the rows that it may still deliver
	running bool   // waiting can help
}

// AwaitDelivery implements Source. It uses a second connection, because the snapshot's is busy and
// cannot see the progress table change.
func (d *Database) AwaitDelivery(ctx context.Context) error {
	mode, err := progress.ModeOf(ctx, *d.cfg.Polling)
	if err != nil {
		return err
	}
	check := d.slotDelivery
	if mode == progress.Polls {
		check = (&pollingBacklog{Database: d, ranges: map[*sourceTable]positionRange{}}).delivery
	}
	return pgsession.WithConn(ctx, d.cfg.Replication.Dial, pgsession.NoTimeout, func(ctx context.Context, conn *pgx.Conn) error {
		return d.pollDelivery(ctx, conn, check)
	})
}

func (d *Database) pollDelivery(ctx context.Context, conn *pgx.Conn, check func(context.Context, *pgx.Conn) (delivery, error)) error {
	for deadline := time.Now().Add(d.cfg.Wait); ; {
		var state delivery
		err := pgsession.Tx{Timeout: pgsession.NoTimeout}.Run(ctx, conn, func(ctx context.Context) (err error) {
			state, err = check(ctx, conn)
			return err
		})
		if err != nil {
			return fmt.Errorf("query the relay's progress: %w", err)
		}
		d.pending = state.pending
		if state.pending == nonePending || !state.running || time.Now().After(deadline) {
			return nil
		}
		if err := backoff.Sleep(ctx, deliveryPollInterval); err != nil {
			return err
		}
	}
}

const slotDeliverySQL = `SELECT active, coalesce(confirmed_flush_lsn >= $3::text::pg_lsn, false), coalesce(catalog_xmin::text, ''),
		EXISTS (SELECT FROM pg_catalog.pg_replication_slots WHERE slot_name = $2)
	FROM pg_catalog.pg_replication_slots s WHERE slot_name = $1 AND database = current_database() AND NOT ` + dbstate.SlotLostSQL

func (d *Database) slotDelivery(ctx context.Context, conn *pgx.Conn) (delivery, error) {
	slot := d.cfg.Replication.Slot
	var active, passed, inSnapshot bool
	var horizon string
	err := conn.QueryRow(ctx, slotDeliverySQL, slot, start.MarkerName(slot), d.snapshot.LSN().String()).Scan(&active, &passed, &horizon, &inSnapshot)
	switch lost := errors.Is(err, pgx.ErrNoRows); {
	case lost && d.cfg.Recover:
		return delivery{pending: allPending}, nil
	case lost:
		return delivery{pending: nonePending}, nil
	case err != nil:
		return delivery{}, err
	case inSnapshot || horizon == "":
		return delivery{pending: allPending, running: true}, nil
	case passed:
		return delivery{pending: nonePending}, nil
	}
	// A slot never again decodes a transaction that is older than its catalog_xmin.
	return delivery{pending: dbstate.AgeSQL("xmin") + " <= age(" + pgsession.Literal(horizon) + "::xid)", running: active}, nil
}

// pollingBacklog follows the rows that were undelivered at the first check.
type pollingBacklog struct {
	*Database
	ranges map[*sourceTable]positionRange
}

// positionRange is empty if first is above last.
type positionRange struct {
	first int64
	last  int64
}

var (
	allPositions = positionRange{first: math.MinInt64, last: math.MaxInt64}
	noPositions  = positionRange{first: math.MaxInt64, last: math.MinInt64}
)

func (b *pollingBacklog) delivery(ctx context.Context, conn *pgx.Conn) (delivery, error) {
	cfg := b.cfg.Polling
	undelivered := "NOT (" + cfg.Delivered() + ")"
	state := delivery{pending: nonePending}
	for _, t := range b.tables {
		left, known := b.ranges[t]
		if !known {
			left = t.scanned // no index finds undelivered rows, so a wider range could read the whole table
		}
		sql := fmt.Sprintf("SELECT coalesce(min(%[1]s), 1), coalesce(max(%[1]s), 0) FROM %[2]s WHERE %[1]s BETWEEN $1::int8 AND $2::int8 AND %[3]s",
			pgsession.Quote(cfg.Position), t.from, undelivered)
		if err := conn.QueryRow(ctx, sql, left.first, left.last).Scan(&left.first, &left.last); err != nil {
			return state, err
		}
		if b.ranges[t] = left; left.first <= left.last {
			state.pending = undelivered
		}
	}
	running, fresh, err := progress.StoreOf(cfg).LeaseState(ctx, conn)
	state.running = running
	if fresh { // the rows from before the setup may still follow in a snapshot
		state.pending = allPending
	}
	return state, err
}
