package prune_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/internal/pruner/prune"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

const meteredDDL = `CREATE TABLE outbox (id bigint, position bigserial PRIMARY KEY, payload text) WITH (autovacuum_enabled = off)`

// meteredRig has a progress row, which the test moves in the place of a relay.
func meteredRig(t *testing.T) *rig {
	t.Helper()
	r := anyRig(t, pgtest.NewMeteredDB(t), meteredDDL)
	r.exec(progressDDL)
	r.exec(`INSERT INTO outbox_relay (name, outbox, mode, done, start_position) VALUES ($1, 'outbox', 'polling', 0, 0)`, r.slot)
	return r
}

// deliver inserts rows and records them as delivered.
func (r *rig) deliver(rows int) {
	r.t.Helper()
	r.exec(`INSERT INTO outbox (id, payload) SELECT n, repeat('x', 150) FROM generate_series(1, $1::int) n`, rows)
	r.exec(`UPDATE outbox_relay SET done = currval('outbox_position_seq')`)
}

// passAlone makes a pass without the rig's connection, and returns the buffers of the outbox that it has read.
func (r *rig) passAlone(change ...func(*prune.Config)) int64 {
	r.t.Helper()
	r.settle()
	if err := r.conn.Close(r.ctx()); err != nil {
		r.t.Fatal(err)
	}
	defer func() { r.conn = r.db.Connect(r.t) }()
	return r.db.Buffers(r.t, "outbox", func() {
		if err := prune.New(r.config(change...)).Run(r.ctx()); err != nil {
			r.t.Fatalf("pass: %v\n%s", err, r.log)
		}
	})
}

func keepAnHour(c *prune.Config) { c.Retention = time.Hour }

// ageMarks moves the passes so far two hours into the past.
func (r *rig) ageMarks() {
	r.t.Helper()
	r.exec(`UPDATE outbox_pruner SET state = jsonb_set(state, '{marks}', (SELECT jsonb_agg(mark ||
		jsonb_build_object('at', (mark ->> 'at')::timestamptz - interval '2 hours')) FROM jsonb_array_elements(state -> 'marks') mark))`)
}

func (r *rig) wantRows(want int) {
	r.t.Helper()
	if got := one[int](r, `SELECT count(*) FROM outbox`); got != want {
		r.t.Fatalf("%d rows are left, want %d\n%s", got, want, r.log)
	}
}

func TestPassReadsOnlyTheRowsThatAreDue(t *testing.T) {
	t.Parallel()
	pgtest.RequireFlat(t, 10_000, func(rows int) map[string]int64 {
		r := meteredRig(t)
		r.deliver(500)
		r.passAlone(keepAnHour)
		r.ageMarks()
		r.deliver(rows)
		buffers := r.passAlone(keepAnHour)
		r.wantRows(rows)
		return map[string]int64{"prune the oldest 500 rows": buffers}
	})
}

func TestDueRowsAreFoundAtAnyPosition(t *testing.T) {
	t.Parallel()
	for name, sql := range map[string]string{
		"sparse positions":   `INSERT INTO outbox (id, position) VALUES (1, -5), (2, 0), (3, 1), (4, 10001), (5, 10002), (6, 9000000000000)`,
		"a shared position":  `ALTER TABLE outbox DROP CONSTRAINT outbox_pkey; CREATE INDEX ON outbox (position); INSERT INTO outbox (id, position) SELECT n, 0 FROM generate_series(1, 25000) n`,
		"a missing position": `ALTER TABLE outbox DROP CONSTRAINT outbox_pkey, ALTER position DROP NOT NULL; CREATE INDEX ON outbox (position); INSERT INTO outbox (id, position) VALUES (1, NULL), (2, 1)`,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := started(t, pgtest.NewDB(t), meteredDDL)
			r.exec(sql)
			r.mustPass(func(c *prune.Config) { c.AssumeBefore = time.Now().Add(time.Hour) })
			r.wantRows(0)
		})
	}
}

func TestPauseDoesNotDelayStepsThatDeleteNothing(t *testing.T) {
	t.Parallel()
	const pause = time.Hour // the pass would time out
	r := started(t, pgtest.NewDB(t), tableDDL)
	r.exec(`INSERT INTO outbox (id, payload) SELECT n, repeat('x', 1000) FROM generate_series(1, 140) n`) // 20 pages
	r.mustPass(keepAnHour, func(c *prune.Config) {
		c.AgeBy, c.TimeColumn, c.BatchPages, c.Pause = prune.ByColumn, "created_at", 1, pause
	})
	r.wantRows(140)
}

func TestLateRowAmongPrunedRowsStopsTheProof(t *testing.T) {
	t.Parallel()
	const last = 50_000
	r := meteredRig(t)
	r.deliver(last + 1)
	r.db.HoldSnapshot(t)
	r.exec(fmt.Sprintf(`DELETE FROM outbox WHERE position <= %[1]d; UPDATE outbox_relay SET skipped = '{[1,%[1]d]}'`, last))
	r.passAlone(keepAnHour)
	r.exec(`INSERT INTO outbox (id, position) VALUES (7, 7)`)
	r.refused(r.pass(impatient, keepAnHour), errclass.Transient, "has not confirmed")
	r.wantRows(2)
}

func TestPassThatSkipsTheSearchProvesNothingNew(t *testing.T) {
	t.Parallel()
	r := meteredRig(t)
	r.exec(`SELECT setval('outbox_position_seq', 5000); UPDATE outbox_relay SET done = 5000, skipped = '{[1,5000]}'`)
	r.passAlone()
	r.deliver(3)
	r.settle()
	pruner := prune.New(r.config())
	pruner.PostponeSearch("public.outbox")
	if err := pruner.Run(r.ctx()); err != nil {
		t.Fatal(err)
	}
	r.wantRows(3)
	r.passAlone()
	r.wantRows(0)
}
