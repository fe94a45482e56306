package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// slotKinds destroy the replication slot. The relays must recover without an operator.
func slotKinds() []*kind {
	return []*kind{
		{name: "slot-dropped", uses: slot, weight: 10, slot: true, losesSlot: true, do: dropSlot},
		{name: "slot-recreated", uses: slot, weight: 8, slot: true, losesSlot: true, do: recreateSlot},
		{name: "slot-invalidated", uses: append(append([]string{}, slot...), database...), weight: 8, slot: true, losesSlot: true, do: invalidateSlot},
	}
}

// dropSlotSQL fails if a relay acquires the slot between its two steps.
const dropSlotSQL = `SELECT pg_terminate_backend(active_pid), pg_sleep(0.01), pg_drop_replication_slot(slot_name)
	FROM pg_replication_slots WHERE slot_name = $1`

// dropSlot drops the slot up to three times, so that some drops hit a recovery in progress.
func dropSlot(ctx context.Context, r *round, f fault) error {
	times := 1 + int(f.lot%3)
	for range times {
		if err := r.exec(ctx, dropSlotSQL, r.name); err != nil {
			return fmt.Errorf("drop the slot: %w", err)
		}
		r.note("the slot is dropped")
		pause(ctx, 2*f.lasts/time.Duration(times))
	}
	return nil
}

// recreateSlot replaces the slot with one that lacks the events in between, as Patroni can.
func recreateSlot(ctx context.Context, r *round, _ fault) error {
	return r.withConn(ctx, func(conn *pgx.Conn) error {
		if _, err := conn.Exec(ctx, dropSlotSQL, r.name); err != nil {
			return err
		}
		// The relays wait for a slot that is being created. That waits for writers, which whenDrained may
		// block until the relays have caught up. The slot then stays dropped.
		if _, err := conn.Exec(ctx, `SET statement_timeout = '2s'`); err != nil {
			return err
		}
		var files []uint32
		if err := conn.QueryRow(ctx, `SELECT array_agg(relfilenode) FROM pg_class`).Scan(&files); err != nil {
			return err
		}
		_, err := conn.Exec(ctx, `SELECT pg_create_logical_replication_slot($1, 'pgoutput')`, r.name)
		const queryCanceled = "57014"
		if failure, ok := errors.AsType[*pgconn.PgError](err); ok && failure.Code == queryCanceled {
			return nil
		}
		if err != nil {
			return err
		}
		return r.dropSlotIfTableIsNew(ctx, conn, files)
	})
}

// dropSlotIfTableIsNew drops the new slot if another action has created a table meanwhile. PostgreSQL may never be able to decode
// that table's rows from this slot. That is a different fault, which always needs an operator; test/recovery provokes it.
func (r *round) dropSlotIfTableIsNew(ctx context.Context, conn *pgx.Conn, filesBefore []uint32) error {
	var created bool
	err := conn.QueryRow(ctx, `SELECT EXISTS (SELECT FROM pg_class WHERE relfilenode <> ALL ($1::oid[]))`, filesBefore).Scan(&created)
	if err != nil || !created {
		return err
	}
	r.note("a table was created at the same time as the slot, which is dropped again")
	return r.exec(ctx, dropSlotSQL, r.name)
}

// invalidateSlot lets a checkpoint remove the WAL that the slot needs.
func invalidateSlot(ctx context.Context, r *round, _ fault) (err error) {
	server := r.stand.postgres
	defer func() {
		err = errors.Join(err, server.Exec(context.WithoutCancel(ctx), `ALTER SYSTEM RESET max_slot_wal_keep_size`, reloadSQL))
	}()
	if err := server.Exec(ctx, `ALTER SYSTEM SET max_slot_wal_keep_size = 0`, reloadSQL); err != nil {
		return err
	}
	return r.withConn(ctx, func(conn *pgx.Conn) error {
		if err := server.Exec(ctx, `SELECT pg_switch_wal()`, `CHECKPOINT`); err != nil {
			return err
		}
		var usable bool
		err := conn.QueryRow(ctx, `SELECT EXISTS (SELECT FROM pg_replication_slots WHERE slot_name = $1 AND wal_status <> 'lost')`, r.name).Scan(&usable)
		if err == nil && usable {
			err = errors.New("the slot is still usable")
		}
		return err
	})
}
