package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/test/harness/judge"
)

// mustKeepUndelivered gives the pruner another pass, and then looks for the rows that Kafka lacks.
func (r *round) mustKeepUndelivered(ctx context.Context, rows []judge.Committed) error {
	ctx, cancel := context.WithTimeout(ctx, arriveTimeout)
	defer cancel()
	if _, err := r.pruneOnce(ctx, 0); err != nil {
		return err
	}
	kept, err := r.remainingIDs(ctx)
	if err != nil {
		return err
	}
	deleted := slices.DeleteFunc(slices.Clone(rows), func(row judge.Committed) bool { return kept[row.ID] })
	ctx, cancel = context.WithTimeout(ctx, confirmTimeout)
	defer cancel()
	if err := r.consumer.WaitFor(ctx, deleted); err != nil {
		return fmt.Errorf("%d undelivered rows are no longer in the table: %w", len(r.consumer.Missing(deleted)), err)
	}
	return nil
}

// pruneOnce runs a pass without a retention, and returns its log. The pass itself may fail, because the relays or the server may be down.
func (r *round) pruneOnce(ctx context.Context, confirmWithin time.Duration, options ...string) (log string, _ error) {
	ctx, cancel := context.WithTimeout(ctx, arriveTimeout)
	defer cancel()
	once, err := r.launchPruner(append([]string{"-once", "-confirm.timeout", confirmWithin.String(), "-retention", "0s"}, options...)...)
	if err != nil {
		return "", err
	}
	_, err = once.Wait(ctx)
	return once.Stdout() + once.Stderr(), errors.Join(err, once.Close())
}

// remainingIDs returns the ids in the outbox tables, including an added one, and in the predecessor of public.outbox after a swap.
func (r *round) remainingIDs(ctx context.Context) (ids map[string]bool, err error) {
	err = r.withConn(ctx, func(conn *pgx.Conn) (err error) {
		var optional []string
		const existing = `SELECT array(SELECT name FROM unnest($1::text[]) name WHERE to_regclass(name) IS NOT NULL)`
		if err := conn.QueryRow(ctx, existing, []string{retired, guestTable}).Scan(&optional); err != nil {
			return err
		}
		tables := append(r.plan.deployment.tables(), optional...)
		const columns = `SELECT id::text, aggregatetype::text FROM `
		ids, err = r.queryEventIDs(ctx, conn, columns+strings.Join(tables, ` UNION ALL `+columns))
		return err
	})
	return ids, err
}
