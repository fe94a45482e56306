package polling_test

import (
	"context"
	"fmt"
	"io"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/outbox-relay/outbox-relay/schema"
)

// readSizes collects the size of each read. The Source flushes after each one.
type readSizes struct {
	triggered
	pending  int
	received atomic.Int64 // since the last read

	rows  []int
	bytes []int64 // that the server sent, including the rows that the Source dropped
}

func (c *readSizes) Insert(rel *schema.Relation, values []schema.Datum) error {
	c.pending++
	return c.triggered.Insert(rel, values)
}

func (c *readSizes) Flush() {
	if c.pending > 0 {
		c.rows, c.bytes, c.pending = append(c.rows, c.pending), append(c.bytes, c.received.Swap(0)), 0
	}
}

// Write counts bytes from the server.
func (c *readSizes) Write(data []byte) (int, error) {
	c.received.Add(int64(len(data)))
	return len(data), nil
}

func (c *readSizes) dial(dsn string) func(context.Context) (*pgx.Conn, error) {
	return func(ctx context.Context) (*pgx.Conn, error) {
		config, err := pgx.ParseConfig(dsn)
		if err != nil {
			return nil, err
		}
		config.DefaultQueryExecMode = pgx.QueryExecModeExec
		config.BuildFrontend = func(in io.Reader, out io.Writer) *pgproto3.Frontend {
			return pgproto3.NewFrontend(io.TeeReader(in, c), out)
		}
		return pgx.ConnectConfig(ctx, config)
	}
}

// Each read costs a round trip, which limits the rate from a distant database.
func TestReadsOfABacklogGrow(t *testing.T) {
	t.Parallel()
	const rows, batch = 3000, 100
	for name, before := range map[string]string{
		"without gaps": ``,
		"beside a gap": `BEGIN; INSERT INTO outbox VALUES ('open')`,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			db := outboxDB(t)
			execute(t, db.Connect(t), before)
			db.Exec(t, insertSQL("", rows))
			cfg := config(t, db.DSN, "a")
			cfg.Batch = batch
			h := &readSizes{collector: newCollector()}
			r := run(t, cfg, newEvents(), h)
			h.want(t, numbered("", rows)...)
			r.end(t, true)
			if want := []int{100, 200, 400, 800, 800, 700}; !slices.Equal(h.rows, want) {
				t.Errorf("reads of %v rows, want %v", h.rows, want)
			}
		})
	}
}

// Thousands of large rows in one read would outlast the lease, even though the Source drops most of them.
func TestServerLimitsAGrownReadOfLargeRows(t *testing.T) {
	t.Parallel()
	const batch, small, large, payload = 10, 229, 100, 100_000
	largeSQL := fmt.Sprintf(`INSERT INTO outbox (id, payload) SELECT 'b' || n, to_jsonb(repeat('x', %d)) FROM generate_series(1, %d) n;`, payload, large)
	for name, test := range map[string]struct {
		alter  string
		inGaps bool
	}{
		"uncompressed":     {alter: `ALTER payload SET STORAGE EXTERNAL`},
		"compressed text":  {alter: `ALTER payload SET STORAGE EXTENDED`},
		"compressed jsonb": {alter: `ALTER payload TYPE jsonb USING NULL`},
		"in a gap":         {alter: `ALTER payload SET STORAGE EXTERNAL`, inGaps: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			db := outboxDB(t)
			db.Exec(t, `ALTER TABLE outbox `+test.alter)
			first, last := `BEGIN`, largeSQL
			if test.inGaps {
				first, last = `BEGIN;`+largeSQL, ``
			}
			writer := db.Connect(t)
			execute(t, writer, first)
			db.Exec(t, insertSQL("a", small)+`INSERT INTO outbox VALUES ('trigger')`)
			h := &readSizes{collector: newCollector(), trigger: func() error {
				_, err := writer.Exec(t.Context(), last+insertSQL("c", small)+`COMMIT`)
				return err
			}}
			cfg := config(t, db.DSN, "a")
			cfg.Dial, cfg.Batch, cfg.BatchSize, cfg.Lease = h.dial(db.DSN), batch, payload, patience
			r := run(t, cfg, newEvents(), h)
			h.want(t, slices.Concat(numbered("a", small), []string{"trigger"}, numbered("b", large), numbered("c", small))...)
			r.end(t, true)
			if slices.Max(h.rows) <= batch || slices.Max(h.bytes) > (batch+1)*payload {
				t.Errorf("reads of %v rows took %v bytes, want them to grow, but not beyond %d large rows", h.rows, h.bytes, batch)
			}
		})
	}
}
