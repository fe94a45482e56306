package prune_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/internal/pruner/prune"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

func byColumn(c *prune.Config) {
	c.AgeBy, c.TimeColumn, c.Retention = prune.ByColumn, "created_at", 48*time.Hour
}

// backdateProof pretends that the pruner has known the slot for a year.
func (r *rig) backdateProof() {
	r.exec(`UPDATE outbox_pruner SET state = jsonb_set(state, ARRAY['slots', $1, 'ranges', '0', 'since'], to_jsonb(now() - interval '1 year'))`, r.slot)
}

func TestRetentionByColumn(t *testing.T) {
	t.Parallel()
	for _, definition := range []string{"timestamptz", "timestamptz UNIQUE", "timestamp UNIQUE", "date"} {
		t.Run(definition, func(t *testing.T) {
			t.Parallel()
			r := newRig(t, `CREATE TABLE outbox (id bigint, created_at `+definition+`); INSERT INTO outbox VALUES (0, '2001-01-01')`)
			r.createSlot(r.slot)
			r.mustPass(byColumn)
			r.backdateProof()
			r.exec(`UPDATE outbox SET id = id; INSERT INTO outbox VALUES (1, now() - interval '5 days'), (2, now()), (3, NULL)`)
			assume := func(c *prune.Config) { c.AssumeBefore = time.Now() }
			r.refused(r.pass(byColumn, assume, impatient), errclass.Transient, "has not confirmed")
			r.want("0 1 2 3")
			r.mustPass(byColumn)
			r.want("0 2 3") // 0 predates the slot, although its update does not
			r.mustPass(byColumn, assume)
			r.want("2 3")
		})
	}
}

func TestRetentionByUUIDv7(t *testing.T) {
	t.Parallel()
	byID := func(c *prune.Config) { c.AgeBy, c.Retention = prune.ByID, time.Hour }
	r := started(t, pgtest.NewDB(t), `CREATE TABLE outbox (id bigint, key uuid PRIMARY KEY)`, byID)
	r.backdateProof()
	now := time.Now().UTC()
	key := func(age time.Duration, version int) string {
		return fmt.Sprintf("%012x%d%019x", now.Add(-age).UnixMilli(), version, 1)
	}
	r.exec(`INSERT INTO outbox VALUES (1, $1), (2, $2), (3, $3)`, key(2*time.Hour, 7), key(0, 7), key(2*time.Hour, 4))
	var out buffer
	r.mustPass(byID, func(c *prune.Config) { c.DryRun, c.Out = true, &out })
	if !strings.Contains(out.String(), now.Format(time.RFC3339)) {
		t.Errorf("the report lacks the time of the oldest kept row:\n%s", &out)
	}
	r.mustPass(byID)
	r.want("2 3")
}

func TestInboxNeedsNoSlotOrState(t *testing.T) {
	t.Parallel()
	r := newRig(t, tableDDL)
	r.exec(`DROP TABLE outbox_pruner; CREATE UNLOGGED TABLE inbox (at timestamp, note text); CREATE INDEX ON inbox (at);
		INSERT INTO inbox SELECT now() AT TIME ZONE 'Asia/Tokyo' - i * interval '1 hour' FROM generate_series(1, 26) i`)
	registry := prometheus.NewRegistry()
	config := r.config(func(c *prune.Config) {
		c.Tables, c.Slots, c.BatchSize, c.Zone = nil, nil, 10, time.FixedZone("Tokyo", 9*3600)
		c.Inbox = prune.Inbox{Tables: []dbstate.Name{{Schema: "public", Table: "inbox"}}, Column: "at", Retention: 90 * time.Minute}
		c.Metrics = prune.NewMetrics(registry)
	})
	pruner := prune.New(config)
	if err := pruner.Run(r.ctx()); err != nil {
		t.Fatal(err)
	}
	status := pruner.Status().Tables[0]
	if status.Deleted != 25 || one[int](r, `SELECT count(*) FROM inbox`) != 1 || time.Since(status.OldestRow).Round(time.Hour) != time.Hour {
		t.Errorf("want 25 rows deleted, and one left that is an hour old: %+v", status)
	}
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	var batches uint64
	for _, family := range families {
		batches += family.GetMetric()[0].GetHistogram().GetSampleCount()
	}
	if batches != 3 {
		t.Errorf("got %d batches of at most 10 rows, want 3", batches)
	}
	for _, config.Inbox.Column = range []string{"missing", "note"} {
		r.refused(prune.New(config).Run(r.ctx()), errclass.Configuration, "-inbox.column")
	}
}

// Both rows are expired, and neither is in the slot.
func TestAssumptionByColumnReleasesOnlyTheRowsBeforeItsTime(t *testing.T) {
	t.Parallel()
	r := started(t, pgtest.NewDB(t), tableDDL+`; INSERT INTO outbox VALUES (1, '2001-01-01'), (2, '2003-01-01')`, byColumn)
	r.mustPass(byColumn, func(c *prune.Config) { c.AssumeBefore = time.Date(2002, time.January, 1, 0, 0, 0, 0, time.UTC) })
	r.want("2")
}
