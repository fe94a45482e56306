package main

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
)

// transaction runs statements in one transaction. It is retried after a deadlock or a lost connection.
func (r *round) transaction(ctx context.Context, statements ...string) error {
	sql := strings.Join(statements, "; ")
	if err := r.exec(ctx, sql); err != nil {
		return fmt.Errorf("%s: %w", sql, err)
	}
	return nil
}

// steps runs each statement in its own transaction, spread over the fault's duration.
func (r *round) steps(ctx context.Context, f fault, statements ...string) error {
	for _, sql := range statements {
		if err := r.transaction(ctx, sql); err != nil {
			return err
		}
		r.note("%s", sql)
		pause(ctx, f.lasts/time.Duration(len(statements)))
	}
	return nil
}

// await waits until a query returns true.
func (r *round) await(ctx context.Context, sql string, args ...any) error {
	return r.withConn(ctx, func(conn *pgx.Conn) error {
		var holds bool
		if err := conn.QueryRow(ctx, sql, args...).Scan(&holds); err != nil || holds {
			return err
		}
		return fmt.Errorf("still false: %s", sql)
	})
}

// whenDrained blocks the writers until Kafka has every committed event, and then runs statements
// before they continue. Polling cannot send a row that is removed before it is read.
func (r *round) whenDrained(ctx context.Context, statements ...string) error {
	return r.withConn(ctx, func(conn *pgx.Conn) error {
		ctx, cancel := context.WithTimeout(ctx, connectTimeout)
		defer cancel()
		return pgx.BeginFunc(ctx, conn, func(tx pgx.Tx) error {
			if _, err := tx.Exec(ctx, `LOCK outbox IN EXCLUSIVE MODE`); err != nil {
				return err
			}
			rows, err := r.readLedger(ctx)
			if err != nil {
				return err
			}
			if err := r.consumer.WaitFor(ctx, rows); err != nil {
				return err
			}
			if len(r.plan.faults) > 1 {
				if err := r.awaitRecorded(ctx, "outbox"); err != nil {
					return err
				}
			}
			r.note("drained at %d rows: %s", len(rows), statements)
			_, err = tx.Exec(ctx, strings.Join(statements, "; "))
			return err
		})
	})
}

// awaitRecorded waits until the progress row covers every row of an outbox. Before that, another fault can make
// a relay read those rows again, and removing them midway would leave keys on old events.
func (r *round) awaitRecorded(ctx context.Context, outbox string) error {
	return r.withConn(ctx, func(conn *pgx.Conn) error {
		if exists, err := hasProgressTable(ctx, conn); !exists {
			return err
		}
		var pending int
		// The last range has no upper bound, because unnest pads the shorter array with NULL.
		err := conn.QueryRow(ctx, `SELECT count(*) FROM `+outbox+` WHERE position::int8 <@ (
			SELECT range_agg(int8range(lo, hi, '[]')) FROM outbox_relay p, unnest(gap_lo || (done + 1), gap_hi) pending(lo, hi)
			WHERE p.outbox = '`+outbox+`'::regclass AND (mode = 'polling' OR checkpoint_at IS NOT NULL))`).Scan(&pending)
		if err == nil && pending > 0 {
			err = fmt.Errorf("%d events are not recorded as delivered", pending)
		}
		return err
	})
}

func hasProgressTable(ctx context.Context, conn *pgx.Conn) (exists bool, err error) {
	err = conn.QueryRow(ctx, `SELECT to_regclass('outbox_relay') IS NOT NULL`).Scan(&exists)
	return exists, err
}

// unlessLocked gives up on a statement that waits for a lock. whenDrained holds one until the relays have caught up.
func unlessLocked(sql string) string {
	return `DO $$ BEGIN SET LOCAL lock_timeout = '1s'; ` + sql + `; EXCEPTION WHEN lock_not_available THEN NULL; END $$`
}
