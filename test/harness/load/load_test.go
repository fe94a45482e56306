package load_test

import (
	"context"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"go.uber.org/goleak"

	"github.com/outbox-relay/outbox-relay/test/harness/judge"
	"github.com/outbox-relay/outbox-relay/test/harness/load"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(pgtest.WithShared(m)) }

var decoded = regexp.MustCompile(`outbox: INSERT: id\[uuid\]:'([^']+)' aggregatetype\[[^]]+\]:'([^']+)' aggregateid\[[^]]+\]:'([^']+)'.* payload\[jsonb\]:'(.*)'$`)

// decode reads a slot with the plugin test_decoding as if each row had become a record: what a perfect relay does.
func decode(t *testing.T, ctx context.Context, conn *pgx.Conn, slot string) []judge.Record {
	t.Helper()
	found, err := conn.Query(ctx, `SELECT data FROM pg_logical_slot_get_changes($1, NULL, NULL) WHERE data LIKE 'table public.outbox:%'`, slot)
	if err != nil {
		t.Fatal(err)
	}
	lines, err := pgx.CollectRows(found, pgx.RowTo[string])
	if err != nil {
		t.Fatal(err)
	}
	records := make([]judge.Record, len(lines))
	for i, line := range lines {
		m := decoded.FindStringSubmatch(line)
		if m == nil {
			t.Fatalf("unexpected change %q", line)
		}
		records[i] = judge.Record{ID: m[1], Topic: load.Topic(m[2]), Key: m[3], Hash: judge.Hash([]byte(m[4])), Offset: int64(i)}
	}
	return records
}

// TestVersionsRiseInCommitOrder compares the WAL with the table: without that, no test that uses a load would find a
// wrong order. What a load must be like to be of use is asked of the table by SQL.
func TestVersionsRiseInCommitOrder(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name  string
		write func(ctx context.Context, dsn string) error
		shape string
	}{
		// Few keys, so that the writers meet on them all the time.
		{"load", func(ctx context.Context, dsn string) error {
			return load.New(load.Config{DSN: dsn, Writers: 8, MaxRows: 50, Rows: 5000, Keys: 5, RollbackShare: 0.2, SavepointShare: 0.5, Seed: 2,
				HugeShare: 0.05, HugeRows: 300, LargestPayload: 20_000}).Run(ctx)
		}, `SELECT count(*) >= 5000 AND max(length(payload::text)) BETWEEN 10000 AND 21000 FROM outbox`},
		// Two transactions overlap if the rows of one lie between those of another in the heap.
		{"overlapping transactions", func(ctx context.Context, dsn string) error {
			return load.New(load.Config{DSN: dsn, Writers: 8, MaxRows: 100, Rows: 3000, Seed: 3}).Run(ctx)
		}, `WITH tx AS (SELECT xmin::text AS x, min(ctid) AS low, max(ctid) AS high FROM outbox GROUP BY xmin::text)
			SELECT EXISTS (SELECT FROM tx a JOIN tx b ON a.x <> b.x AND a.low > b.low AND a.low < b.high)`},
		{"backlog", func(ctx context.Context, dsn string) error {
			return load.Backlog(ctx, load.BacklogConfig{DSN: dsn, Rows: 1000, RowsPerTxn: 300, Keys: 7, AggregateTypes: []string{"order", "line item"}})
		}, `SELECT count(*) = 1000 AND count(DISTINCT xmin::text) = 4 AND max(length(payload::text)) BETWEEN 290 AND 300 FROM outbox`},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			ctx, db := wait.Context(t, time.Minute), pgtest.NewDB(t)
			conn := db.Connect(t)
			db.Exec(t, `SELECT pg_create_logical_replication_slot($1, 'test_decoding')`, db.Name)
			if err := test.write(ctx, db.DSN); err != nil {
				t.Fatal(err)
			}
			rows, err := load.ReadTable(ctx, db.DSN)
			if err != nil {
				t.Fatal(err)
			}
			records := decode(t, ctx, conn, db.Name)
			if err := judge.Judge(rows, records).ExactlyOnce(); err != nil {
				t.Errorf("the WAL against the table: %v", err)
			}
			slices.Reverse(records)
			for i := range records {
				records[i].Offset = int64(i)
			}
			if got := judge.Judge(rows, records); len(got.Inversions) == 0 {
				t.Error("no inversions found in the reversed WAL: this test proves nothing")
			}
			var fits bool
			if err := conn.QueryRow(ctx, test.shape).Scan(&fits); err != nil || !fits {
				t.Errorf("the load is not as it was ordered (%v): %s", err, test.shape)
			}
		})
	}
}
