package main

import (
	"context"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5"
)

// sequenceKinds change the sequence that numbers the outbox, or use it ahead of the INSERT.
func sequenceKinds() []*kind {
	return []*kind{
		{name: "sequence-raised", uses: table, weight: 3, gentle: true, do: raiseSequence},
		{name: "sequence-altered", uses: table, weight: 3, gentle: true, do: alterSequence},
		{name: "sequence-cached", uses: table, weight: 2, halts: true, reorders: true, do: cacheSequence},
		{name: "sequence-set-back", uses: table, weight: 6, halts: true, reorders: true, blocksRecovery: true, do: setSequenceBack},
		{name: "sequence-reset-emptied", uses: table, weight: 3, halts: true, blocksRecovery: true, do: resetEmptiedTable},
		{name: "truncate-restart", uses: table, weight: 4, halts: true, blocksRecovery: true, do: truncateAndRestart},
		{name: "id-ahead-same-transaction", uses: table, weight: 4, gentle: true, do: fetchInSameTransaction},
		{name: "id-ahead-earlier-transaction", uses: table, weight: 4, gentle: true, layouts: []layout{serialTable, partitionedTable}, do: fetchInEarlierTransaction},
	}
}

const sequence = "outbox_position_seq"

func raiseSequence(ctx context.Context, r *round, f fault) error {
	// The step exceeds what the writers can allocate between nextval and setval.
	return r.steps(ctx, f, fmt.Sprintf(`SELECT setval('%[1]s', nextval('%[1]s') + %d)`, sequence, 100_000+f.lot%1_000_000))
}

// alterSequence rewrites the sequence without reusing a position.
func alterSequence(ctx context.Context, r *round, f fault) error {
	return r.steps(ctx, f,
		`ALTER SEQUENCE `+sequence+` MAXVALUE 2000000000`,
		`ALTER SEQUENCE `+sequence+` RESTART WITH 5000000`,
		`ALTER SEQUENCE `+sequence+` AS bigint`)
}

// cacheSequence lets each writer allocate positions in advance for a while, which the relay rejects.
func cacheSequence(ctx context.Context, r *round, f fault) error {
	return r.steps(ctx, f, `ALTER SEQUENCE `+sequence+` CACHE 20`, `ALTER SEQUENCE `+sequence+` CACHE 1`)
}

// setSequenceBack makes the writers reuse positions, from a few to all of them.
func setSequenceBack(ctx context.Context, r *round, f fault) error {
	back := []int{5, 50, 500, 1_000_000}[f.random().IntN(4)]
	return r.steps(ctx, f, fmt.Sprintf(`SELECT setval('%[1]s', greatest(last_value - %d, 1), false) FROM %[1]s`, sequence, back))
}

func resetEmptiedTable(ctx context.Context, r *round, _ fault) error {
	return r.restartPositions(ctx, `DELETE FROM outbox`, `SELECT setval('`+sequence+`', 1, false)`)
}

func truncateAndRestart(ctx context.Context, r *round, _ fault) error {
	return r.restartPositions(ctx, `TRUNCATE outbox RESTART IDENTITY`)
}

// restartPositions runs statements that empty the outbox and restart its positions. Exactly-once delivery does not cover
// polled rows that a slot replays after that, so a round with transactions leaves the table alone while its slot has such rows.
//
// Nor does it cover a slot recovery that reads the first streamed events after the restart, whose receipts the relay distrusts.
// So such a round loses its slot first. See docs/design/exceptions.md.
func (r *round) restartPositions(ctx context.Context, statements ...string) error {
	if !r.plan.transactional {
		return r.whenDrained(ctx, statements...)
	}
	r.slotLosses.Wait()
	return r.whenDrained(ctx, `DO $$ BEGIN
		IF to_regclass('outbox_relay') IS NOT NULL THEN
			PERFORM FROM pg_replication_slots, outbox_relay p WHERE database = current_database()
				AND (p.mode = 'polling' OR confirmed_flush_lsn < p.filter_until);
			IF FOUND THEN RETURN; END IF;
		END IF;
		EXECUTE $sql$`+strings.Join(statements, "; ")+`$sql$;
	END $$`)
}

// insertAt takes an aggregate type, a key, a version and a position.
const insertAt = `INSERT INTO outbox (aggregatetype, aggregateid, type, payload, position) OVERRIDING SYSTEM VALUE
	VALUES ($1, $2, 'Changed', jsonb_build_object('version', $3::int), $4)`

const aheadEvents = 4

// fetchInSameTransaction writes like JPA. All events have one key, so their order is judged.
func fetchInSameTransaction(ctx context.Context, r *round, f fault) error {
	return r.withConn(ctx, func(conn *pgx.Conn) error {
		for version := range aheadEvents {
			err := pgx.BeginFunc(ctx, conn, func(tx pgx.Tx) error {
				var position int64
				if err := tx.QueryRow(ctx, `SELECT nextval('`+sequence+`')`).Scan(&position); err != nil {
					return err
				}
				pause(ctx, f.lasts>>version)
				_, err := tx.Exec(ctx, insertAt, r.types[0], "fetched ahead", version, position)
				return err
			})
			if err != nil {
				return err
			}
		}
		return nil
	})
}

// fetchInEarlierTransaction uses positions long after the relay has passed them. No order is promised
// for such events, so each has its own key.
func fetchInEarlierTransaction(ctx context.Context, r *round, f fault) error {
	return r.withConn(ctx, func(conn *pgx.Conn) error {
		var positions []int64
		if err := conn.QueryRow(ctx, `SELECT array_agg(nextval('`+sequence+`')) FROM generate_series(1, $1::int)`, aheadEvents).Scan(&positions); err != nil {
			return err
		}
		for _, position := range positions {
			pause(ctx, f.lasts/2)
			if _, err := conn.Exec(ctx, insertAt, r.types[0], fmt.Sprint("fetched earlier ", position), 1, position); err != nil {
				return err
			}
		}
		return nil
	})
}
