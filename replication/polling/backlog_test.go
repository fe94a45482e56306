package polling_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/outbox-relay/outbox-relay/schema"
)

// readSizes collects the number of rows in each read. The Source flushes after each one.
type readSizes struct {
	*collector
	pending int
	sizes   []int
}

func (c *readSizes) Insert(rel *schema.Relation, values []schema.Datum) error {
	c.pending++
	return c.collector.Insert(rel, values)
}

func (c *readSizes) Flush() {
	if c.pending > 0 {
		c.sizes, c.pending = append(c.sizes, c.pending), 0
	}
}

// Each read costs a round trip, which limits the rate from a distant database.
func TestReadsOfABacklogGrowOnceProgressIsStored(t *testing.T) {
	t.Parallel()
	const rows, batch = 3000, 100
	for name, test := range map[string]struct {
		unacknowledged bool
		largest, reads int
	}{
		"acknowledged":   {largest: 8 * batch, reads: 8},
		"unacknowledged": {unacknowledged: true, largest: batch, reads: rows / batch},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			db := outboxDB(t)
			db.Exec(t, insertSQL("", rows))
			cfg := config(t, db.DSN, "a")
			cfg.Batch, cfg.Lease = batch, patience
			h := &readSizes{collector: newCollector()}
			h.held = test.unacknowledged
			r := run(t, cfg, newEvents(), h)
			h.want(t, numbered("", rows)...)
			r.end(t, true)
			if slices.Max(h.sizes) != test.largest || len(h.sizes) > test.reads {
				t.Errorf("reads of %v rows, want at most %d reads, and %d rows in the largest", h.sizes, test.reads, test.largest)
			}
		})
	}
}

func TestGrownReadKeepsItsSizeLimitAndTheOrder(t *testing.T) {
	t.Parallel()
	const small, large, payload, limit = 3000, 300, 10_000, 100_000
	db := outboxDB(t)
	db.Exec(t, insertSQL("a", small)+
		fmt.Sprintf(`INSERT INTO outbox (id, payload) SELECT 'b' || n, repeat('x', %d) FROM generate_series(1, %d) n;`, payload, large)+
		insertSQL("c", small))
	cfg := config(t, db.DSN, "a")
	cfg.Batch, cfg.BatchSize, cfg.Lease = 100, limit, patience
	h := &readSizes{collector: newCollector()}
	r := run(t, cfg, newEvents(), h)
	h.want(t, slices.Concat(numbered("a", small), numbered("b", large), numbered("c", small))...)
	r.end(t, true)
	from := 0
	for _, size := range h.sizes {
		if largeRows := min(from+size, small+large) - max(from, small); largeRows*payload > limit {
			t.Errorf("the read after row %d has %d large rows", from, largeRows)
		}
		from += size
	}
}
