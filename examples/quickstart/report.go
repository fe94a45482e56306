package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
)

// row is an event as the outbox table holds it.
type row struct{ ID, Key, Type, Value string }

// report compares the records with the outbox table and the invoices with the orders, and prints a summary.
func (s *shop) report(ctx context.Context) error {
	rows, err := s.conn.Query(ctx, `SELECT id::text, aggregateid, type, payload::text FROM outbox ORDER BY sequence`)
	if err != nil {
		return fmt.Errorf("read the outbox: %w", err)
	}
	written, err := pgx.CollectRows(rows, pgx.RowToStructByPos[row])
	if err != nil {
		return fmt.Errorf("read the outbox: %w", err)
	}
	var received []row
	var latencies []time.Duration
	for _, e := range s.received {
		received = append(received, e.row)
		if e.Key != firstOrder {
			latencies = append(latencies, e.latency)
		}
	}
	if err := compare(written, received); err != nil {
		return err
	}
	var wrong int
	const wrongInvoices = `SELECT count(*) FROM orders o FULL JOIN invoices i ON i.order_id = o.id
		WHERE (o.cents, o.version, o.state) IS DISTINCT FROM (i.cents, i.events, i.state)`
	if err := s.conn.QueryRow(ctx, wrongInvoices).Scan(&wrong); err != nil {
		return fmt.Errorf("compare the invoices with the orders: %w", err)
	}
	if wrong > 0 {
		return fmt.Errorf("%d invoices differ from their orders", wrong)
	}
	fmt.Fprintf(s.out, "\n%d events of %d orders arrived, each once, unchanged and in order per key; every invoice matches its order\n", len(received), s.orders)
	if n := len(latencies); n > 0 {
		slices.Sort(latencies)
		fmt.Fprintf(s.out, "latency from commit to consumer, after the first order created the topic: p50 %s, p99 %s, max %s\n",
			milliseconds(latencies[n/2]), milliseconds(latencies[n*99/100]), milliseconds(latencies[n-1]))
	}
	return nil
}

// compare fails unless both lists have the same events for each key, in the same order.
func compare(written, received []row) error {
	if len(received) != len(written) {
		return fmt.Errorf("received %d records for %d events", len(received), len(written))
	}
	byKey := func(a, b row) int { return strings.Compare(a.Key, b.Key) }
	want := slices.SortedStableFunc(slices.Values(written), byKey)
	for i, got := range slices.SortedStableFunc(slices.Values(received), byKey) {
		if got != want[i] {
			return fmt.Errorf("received %+v instead of %+v", got, want[i])
		}
	}
	return nil
}

func milliseconds(d time.Duration) string { return fmt.Sprintf("%.1f ms", d.Seconds()*1000) }
