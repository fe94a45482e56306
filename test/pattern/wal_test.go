package pattern_test

import (
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/outboxtest"
	"github.com/outbox-relay/outbox-relay/schema"
	"github.com/outbox-relay/outbox-relay/schema/outbox"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

// BenchmarkWAL measures the sizes in docs/postgresql.md: the bytes that an event with a 200-byte
// payload takes in the WAL, the table and the indexes of the outbox that -setup creates. Each event
// has its own transaction. The table is new, so its pages need no full page images.
//
//	go test ./test/pattern -run '^$' -bench WAL -benchtime 20000x
func BenchmarkWAL(b *testing.B) {
	cases := []struct {
		name     string
		extraDDL string
		table    outbox.Table
	}{
		{name: "kept"},
		{name: "deleted at once", table: outbox.Table{DeleteAtOnce: true}},
		{name: "numbered", extraDDL: schema.DDLSequence, table: outbox.Table{Sequence: "sequence", Counters: "outbox_sequence"}},
	}
	event := outbox.Event{
		AggregateType: "order", AggregateID: "order-42", Type: "OrderChanged",
		Payload: map[string]string{"text": strings.Repeat("x", 188)},
	}
	for _, c := range cases {
		b.Run(c.name, func(b *testing.B) {
			db := pgtest.NewDB(b)
			db.Exec(b, outboxtest.MigrationSQL(b, nil)+c.extraDDL)
			conn, ctx := db.Connect(b), b.Context()
			start := one[string](b, conn, `SELECT pg_current_wal_insert_lsn()::text`)
			for b.Loop() {
				must(b, "write", pgx.BeginFunc(ctx, conn, func(tx pgx.Tx) error { return c.table.Write(ctx, tx, event) }))
			}
			report := func(unit, query string, args ...any) {
				b.ReportMetric(float64(one[int64](b, conn, query, args...))/float64(b.N), unit)
			}
			report("WAL-bytes/event", `SELECT pg_wal_lsn_diff(pg_current_wal_insert_lsn(), $1::pg_lsn)::bigint`, start)
			report("table-bytes/event", `SELECT pg_table_size('outbox')`)
			report("index-bytes/event", `SELECT pg_indexes_size('outbox')`)
		})
	}
}
