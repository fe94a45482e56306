package e2e_test

import (
	"context"
	"math/rand/v2"
	"os"
	"strconv"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/judge"
	"github.com/outbox-relay/outbox-relay/test/harness/load"
	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// traffic is a load that runs beside the test.
type traffic struct {
	*load.Load
	stop func() // after the transactions that are under way
}

// write starts to write outbox rows, until it is stopped.
func (r *rig) write(t testing.TB, config load.Config) *traffic {
	t.Helper()
	config.DSN, config.AggregateTypes = r.db.DSN, r.types
	ctx, cancel := context.WithCancel(wait.Context(t, 2*patience))
	w, done := &traffic{Load: load.New(config)}, make(chan struct{})
	go func() {
		defer close(done)
		if err := w.Run(ctx); err != nil {
			t.Error(err)
		}
	}()
	w.stop = func() {
		cancel()
		<-done
	}
	t.Cleanup(w.stop)
	return w
}

// await waits until n more rows are committed.
func (w *traffic) await(t testing.TB, n int) {
	t.Helper()
	if err := w.WaitRows(wait.Context(t, patience), w.Rows()+n); err != nil {
		t.Fatal(err)
	}
}

// committed reads the outbox table: the rows that must be in Kafka, also those whose COMMIT was not answered.
func (r *rig) committed(t testing.TB) []judge.Committed {
	t.Helper()
	rows, err := load.ReadTable(wait.Context(t, patience), r.db.DSN)
	if err != nil {
		t.Fatal(err)
	}
	return rows
}

// TestEveryCommittedRowArrivesOnceInOrder is the relay's purpose: concurrent writers, rollbacks, savepoints, no faults.
func TestEveryCommittedRowArrivesOnceInOrder(t *testing.T) {
	r := newRig(t, setup{plain: true})
	p := r.stream(t)
	w := r.write(t, load.Config{Writers: 8, MaxRows: 500, RollbackShare: 0.2, SavepointShare: 0.2, Seed: 1})
	w.await(t, 40_000)
	w.stop()
	rows := r.committed(t)
	r.arrive(t, rows)
	// Idle now: the confirmed position must reach the end of the WAL, and not stop at the last row.
	wait.Until(t, patience, "the WAL's end is confirmed", r.holds(`confirmed_flush_lsn >= pg_current_wal_lsn()`))
	fits(t, p)
	once(t, r.finish(t, p, rows))
}

// TestLargeTransactionsAndRowsFitInMemory relays much more at once than a relay may hold.
func TestLargeTransactionsAndRowsFitInMemory(t *testing.T) {
	for name, config := range map[string]load.BacklogConfig{
		"one transaction": {Rows: 150_000, RowsPerTxn: 150_000},
		"large rows":      {Rows: 150, RowsPerTxn: 50, PayloadBytes: 900_000},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, setup{plain: true})
			p := r.stream(t)
			config.DSN, config.AggregateTypes = r.db.DSN, r.types
			if err := load.Backlog(wait.Context(t, patience), config); err != nil {
				t.Fatal(err)
			}
			rows := r.committed(t)
			r.arrive(t, rows)
			fits(t, p)
			once(t, r.finish(t, p, rows))
		})
	}
}

// fits demands that a relay, which must run, never held more than it may.
func fits(t testing.TB, p *proctest.Relay) {
	t.Helper()
	const least, limit = 4 << 20, 64 << 20
	if peak, err := p.PeakRSS(); err != nil || peak < least || peak > limit {
		t.Errorf("peak memory of the relay is %.1f MB (%v), want at most %d MB", float64(peak)/(1<<20), err, limit>>20)
	}
}

// seedVariable selects another seed for a randomized test.
const seedVariable = "OUTBOX_TEST_SEED"

// again runs relays one after the other while rows are written. Each is ended at a point drawn by lot: some right after
// their start, some once they have sent a number of records.
func again(t *testing.T, times int, end func(r *rig, p *proctest.Relay) *proctest.Relay) judge.Report {
	t.Parallel()
	seed := uint64(1)
	if given, err := strconv.ParseUint(os.Getenv(seedVariable), 10, 64); err == nil {
		seed = given
	}
	t.Logf("%s=%d", seedVariable, seed)
	random := rand.New(rand.NewPCG(seed, 0))
	r := newRig(t, setup{})
	p := r.stream(t)
	w := r.write(t, load.Config{MaxRows: 100, RowsPerSecond: 4000, RollbackShare: 0.1, SavepointShare: 0.1, Seed: seed})
	for range times {
		// At most two seconds' worth of rows, so that some ends come before the relay has confirmed anything, and some after.
		if random.IntN(4) == 0 {
			w.await(t, random.IntN(2000))
		} else {
			r.awaitMore(t, random.IntN(8000))
		}
		p = end(r, p)
	}
	w.stop()
	return r.finish(t, p, r.committed(t))
}

// awaitMore waits until n more events have arrived.
func (r *rig) awaitMore(t testing.TB, n int) {
	t.Helper()
	_, ids := r.seen.Count()
	if err := r.seen.WaitIDs(wait.Context(t, patience), ids+n); err != nil {
		t.Fatal(err)
	}
}

func TestKillAtRandomPointsLosesNothing(t *testing.T) {
	nothingLost(t, again(t, 10, func(r *rig, p *proctest.Relay) *proctest.Relay {
		p.Kill(t)
		return r.launch(t)
	}))
}

func TestStopUnderLoadRepeatsNothing(t *testing.T) {
	once(t, again(t, 5, func(r *rig, p *proctest.Relay) *proctest.Relay {
		p.Stop(t)
		return r.stream(t)
	}))
}

// TestRelayOutlastsRestartsOfPostgreSQL restarts the server under load, in order and as in a crash.
func TestRelayOutlastsRestartsOfPostgreSQL(t *testing.T) {
	t.Parallel()
	r := newRig(t, setup{server: pgtest.New(t, pgserver.Config{})})
	p := r.stream(t)
	w := r.write(t, load.Config{MaxRows: 50, RowsPerSecond: 3000, RollbackShare: 0.1})
	for _, mode := range []pgserver.Mode{pgserver.Fast, pgserver.Immediate} {
		w.await(t, 3000)
		mark := p.Mark()
		if err := r.server.Restart(wait.Context(t, patience), mode); err != nil {
			t.Fatal(err)
		}
		p.Await(t, mark, "streaming")
	}
	w.await(t, 3000)
	w.stop()
	rows := r.committed(t)
	r.arrive(t, rows)
	p.AwaitReady(t)
	nothingLost(t, r.finish(t, p, rows))
}
