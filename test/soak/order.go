package main

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/test/harness/judge"
	"github.com/outbox-relay/outbox-relay/test/harness/load"
)

// hiding is the time in which an action kept rows out of the stream.
type hiding struct {
	before []judge.Committed // the events that were committed when it began
	end    time.Time
}

// recordHiding notes which events an action may hide.
func recordHiding(do action) action {
	return func(ctx context.Context, r *round, f fault) error {
		before := r.committed(ctx)
		err := do(ctx, r, f)
		r.hiding = &hiding{before: before, end: time.Now()}
		return err
	}
}

// hiddenIDs returns the events whose transactions overlapped the hiding.
func (r *round) hiddenIDs(ctx context.Context) (hidden map[string]bool, err error) {
	err = r.withConn(ctx, func(conn *pgx.Conn) (err error) {
		hidden, err = r.queryEventIDs(ctx, conn, `SELECT id, aggregatetype::text FROM ledger WHERE began <= $1`, r.hiding.end)
		return err
	})
	for _, row := range r.hiding.before {
		delete(hidden, row.ID)
	}
	return hidden, err
}

// queryEventIDs collects the result of a query for ids and aggregate types.
func (r *round) queryEventIDs(ctx context.Context, conn *pgx.Conn, sql string, args ...any) (map[string]bool, error) {
	found, err := conn.Query(ctx, sql, args...)
	if err != nil {
		return nil, err
	}
	ids := map[string]bool{}
	var id, aggregateType string
	_, err = pgx.ForEachRow(found, []any{&id, &aggregateType}, func() error {
		ids[eventID(r.destination(load.Topic(aggregateType)), id)] = true
		return nil
	})
	return ids, err
}

// judgeHidden accepts that a hidden event follows newer ones, which were sent before any relay could know of it.
// Its key must then receive those again, and still end on its newest event.
func (r *round) judgeHidden(ctx context.Context, rows []judge.Committed, records []judge.Record) {
	hidden, err := r.hiddenIDs(ctx)
	if err != nil {
		r.fail("read the ledger: %v", err)
	}
	r.report.Inversions = slices.DeleteFunc(r.report.Inversions, func(i judge.Inversion) bool { return hidden[i.Earlier.ID] })
	r.repairs = r.report.Repeats() - len(judge.NeedlessRepeats(rows, records))
}

// misnumberedKeys counts the keys whose newest remaining event does not have the highest position.
func (r *round) misnumberedKeys(ctx context.Context) (keys int, err error) {
	if r.plan.deployment == nil {
		return 0, nil
	}
	const columns = `SELECT aggregatetype, aggregateid, (payload ->> 'version')::int8 AS version, position::int8 FROM `
	events := columns + strings.Join(r.plan.deployment.tables(), ` UNION ALL `+columns)
	err = r.withConn(ctx, func(conn *pgx.Conn) error {
		return conn.QueryRow(ctx, `SELECT count(*) FROM (SELECT FROM (`+events+`) events GROUP BY aggregatetype, aggregateid
			HAVING max(version) <> (array_agg(version ORDER BY position DESC, version))[1]) keys`).Scan(&keys)
	})
	return keys, err
}
