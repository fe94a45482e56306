package prune_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/internal/pruner/prune"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

// stridingRig has one row in each page, and records the rows of each transaction. One with more than most rows times out.
func stridingRig(t *testing.T, pages, most int) *rig {
	t.Helper()
	r := started(t, pgtest.NewDB(t), tableDDL+fmt.Sprintf(` WITH (fillfactor = 10);
		CREATE TABLE receipts (id bigint REFERENCES outbox);
		CREATE TABLE batches (n serial, size int);
		CREATE FUNCTION record_batch() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN
			IF (SELECT count(*) FROM gone) > %d THEN RAISE query_canceled; END IF;
			INSERT INTO public.batches (size) SELECT count(*) FROM gone HAVING count(*) > 0;
			RETURN NULL;
		END$$;
		CREATE TRIGGER record_batch AFTER DELETE ON outbox REFERENCING OLD TABLE AS gone EXECUTE FUNCTION record_batch()`, most))
	r.exec(`INSERT INTO outbox (id, payload) SELECT n, repeat('x', 800) FROM generate_series(1, $1) n`, pages)
	return r
}

// passWithQuickBatch makes a pass with the default batches, unless change sets others.
func (r *rig) passWithQuickBatch(quick time.Duration, change ...func(*prune.Config)) error {
	r.t.Helper()
	defer r.follow()()
	r.settle()
	cfg := r.config(func(c *prune.Config) { c.BatchPages = 0 })
	for _, f := range change {
		f(&cfg)
	}
	pruner := prune.New(cfg)
	pruner.SetQuickBatch(quick)
	return pruner.Run(r.ctx())
}

func TestTransactionsGrowOnlyWhileQuickAndUnlimited(t *testing.T) {
	t.Parallel()
	unchanged := func(*prune.Config) {}
	for name, test := range map[string]struct {
		pages, most int
		quick       time.Duration
		change      func(*prune.Config)
		want        string
	}{
		"quick":       {1504, 1504, time.Hour, unchanged, "32 64 128 256 512 512"},
		"slow":        {96, 96, 0, unchanged, "32 32 32"},
		"timeout":     {288, 100, time.Hour, unchanged, "32 64 32 64 64 32"},
		"batch.pages": {96, 96, time.Hour, func(c *prune.Config) { c.BatchPages = 32 }, "32 32 32"},
		"batch.size":  {96, 96, time.Hour, func(c *prune.Config) { c.BatchSize = 1000 }, "32 32 32"},
		"pause":       {96, 96, time.Hour, func(c *prune.Config) { c.Pause = time.Millisecond }, "32 32 32"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := stridingRig(t, test.pages, test.most)
			if err := r.passWithQuickBatch(test.quick, test.change); err != nil {
				t.Fatalf("%v\n%s", err, r.log)
			}
			if got := one[string](r, `SELECT string_agg(size::text, ' ' ORDER BY n) FROM batches`); got != test.want {
				t.Errorf("transactions of %s rows, want %s", got, test.want)
			}
			r.wantRows(0)
		})
	}
}

func TestReferencedRowKeepsOnlyOneStepOfAGrownTransaction(t *testing.T) {
	t.Parallel()
	r := stridingRig(t, 300, 300)
	r.exec(`INSERT INTO receipts VALUES (150)`)
	r.refused(r.passWithQuickBatch(time.Hour), errclass.Human, "delete the rows of public.receipts")
	r.wantRows(32)
}

func TestLockedRowKeepsOnlyOneStepOfAGrownTransaction(t *testing.T) {
	t.Parallel()
	r := stridingRig(t, 96, 96)
	r.exec(`CREATE FUNCTION time_out() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN RAISE lock_not_available; END$$;
		CREATE TRIGGER locked BEFORE DELETE ON outbox FOR EACH ROW WHEN (OLD.id = 90) EXECUTE FUNCTION time_out()`)
	r.refused(r.passWithQuickBatch(time.Hour), errclass.Transient, "holds rows locked")
	r.wantRows(32)
}
