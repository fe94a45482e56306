package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// workload is a steady load on one or more outbox tables.
type workload struct {
	tables int
	active int  // tables that are written
	rate   int  // events per second of all of them
	prunes bool // a pass of the pruner is measured too
	who    func(*lab) []contender
}

// of scales the workload to a contender's number of tables, and applies -rows.
func (w workload) of(c contender, maxRows int) workload {
	tables := cmp.Or(c.tables, w.tables)
	if maxRows > 0 {
		tables = min(tables, max(maxRows/10, 1))
	}
	if w.active > 0 {
		active := max(w.active*tables/w.tables, 1)
		w.active, w.rate = active, w.rate*active/w.active
	}
	w.tables = tables
	return w
}

// probeRate is the events per second with which the latency of idle tables is measured.
const probeRate = 20

// cost measures what each contender costs the database under a steady load. Each has one database for all its rounds.
func (l *lab) cost(ctx context.Context, w workload, reps repetitions) (b *board, err error) {
	if err := l.warmUpLive(ctx); err != nil {
		return nil, err
	}
	databases := map[string]*database{}
	defer func() {
		for _, db := range databases {
			err = errors.Join(err, db.drop())
		}
	}()
	plan := trial{contenders: w.who(l), repetitions: reps, timeout: 3 * time.Minute}
	if w.prunes && !l.full { // it shows growth by a factor of ten, and each round takes minutes
		plan.rounds = 1
	}
	return l.compare(ctx, plan, func(ctx context.Context, c contender) (r result, err error) {
		w := w.of(c, l.rows)
		if databases[c.name] == nil {
			if databases[c.name], err = l.newTenantDatabase(ctx, w.tables, c.needs); err != nil {
				return nil, err
			}
		}
		db := databases[c.name]
		return l.withTopics(ctx, db, shape{}, c, func(j job) (result, error) {
			j.slot, j.tables = db.name, tenantTables
			return l.costOnce(ctx, w, c, j)
		})
	})
}

func (l *lab) costOnce(ctx context.Context, w workload, c contender, j job) (result, error) {
	rate := cmp.Or(w.rate, probeRate)
	t, err := newTraffic(ctx, j.dsn+"&pg_stat_statements.track=none", l.kafka.Addrs(), j.topics[0], rowsIn(l.window+jvmWarmUp+10*time.Second, rate))
	if err != nil {
		return nil, err
	}
	defer t.close()
	t.tables = tableNames(max(w.active, 1))
	if err := l.settle(ctx); err != nil {
		return nil, err
	}
	r := &costRun{liveRun: liveRun{traffic: t, contender: c, job: j, rate: rate, period: l.window}, workload: w}
	if c.start == nil {
		return r.measure(ctx, r.observe)
	}
	return r.measure(ctx, r.becomeReady, r.warmUp, r.observe, r.probe, r.stop, r.prune)
}

// costRun is one run of a steady workload.
type costRun struct {
	liveRun
	workload workload
}

// becomeReady starts the contender, and waits until it has left its startup behind.
func (r *costRun) becomeReady(ctx context.Context, found result) error {
	started := time.Now()
	if err := r.start(ctx); err != nil {
		return err
	}
	if r.contender.probed {
		addr, err := r.proc.WaitAddr(ctx)
		if err == nil {
			_, err = procs.WaitStatus(ctx, addr, "/readyz", http.StatusOK)
		}
		found[ready] = time.Since(started).Seconds()
		if err == nil && r.contender.needs == forRecovery {
			err = awaitCheckpoint(ctx, addr)
		}
		if err != nil {
			return err
		}
	}
	if err := r.write(ctx, r.rate, rowsIn(r.period/20, r.rate)); err != nil {
		return err
	}
	if err := r.awaitAll(ctx); err != nil {
		return err
	}
	return r.load(ctx, r.period*3/10) // the relay checks more often in its first three seconds
}

// awaitCheckpoint waits until a relay has checked all of its tables, which it does after it has become ready.
func awaitCheckpoint(ctx context.Context, addr string) error {
	return wait.Poll(ctx, 100*time.Millisecond, func(ctx context.Context) error {
		_, status, err := procs.Get(ctx, addr, "/status")
		if err == nil && !bytes.Contains(status, []byte(`"checkpoint_at"`)) {
			return errors.New("the relay has no checkpoint yet")
		}
		return err
	})
}

// load applies the workload for a period.
func (r *costRun) load(ctx context.Context, period time.Duration) error {
	if r.workload.rate > 0 {
		return r.write(ctx, r.rate, rowsIn(period, r.rate))
	}
	select {
	case <-time.After(period):
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// usage is what the server and the contender have used so far.
type usage struct {
	at         time.Time
	serverCPU  time.Duration
	ownCPU     time.Duration
	wal        int64
	statements int64
}

// usage reads the CPU time first or last, to keep the count of statements out of the measured period.
func (r *costRun) usage(ctx context.Context, last bool) (u usage, err error) {
	db := r.job.db
	if !last {
		u.statements, err = db.statements(ctx)
	}
	var spentErr, ownErr error
	u.serverCPU, u.wal, spentErr = db.spent(ctx)
	u.at = time.Now()
	if r.proc != nil {
		u.ownCPU, ownErr = r.proc.CPU()
	}
	if last {
		u.statements, err = db.statements(ctx)
	}
	return u, errors.Join(err, spentErr, ownErr)
}

func (r *costRun) observe(ctx context.Context, found result) error {
	from := r.written
	before, err := r.usage(ctx, false)
	if err == nil {
		err = r.load(ctx, r.period)
	}
	if err != nil {
		return err
	}
	after, err := r.usage(ctx, true)
	elapsed := after.at.Sub(before.at).Seconds()
	found[serverLoad] = 1000 * (after.serverCPU - before.serverCPU).Seconds() / elapsed
	found[walRate] = float64(after.wal-before.wal) / elapsed
	if err != nil || r.proc == nil {
		return err
	}
	found[statements] = float64(after.statements-before.statements) / elapsed
	found[share] = 100 * (after.ownCPU - before.ownCPU).Seconds() / elapsed
	if r.workload.rate == 0 {
		return nil
	}
	return r.latency(ctx, from, found)
}

// probe measures the latency of an idle workload.
func (r *costRun) probe(ctx context.Context, found result) error {
	if r.workload.rate > 0 {
		return nil
	}
	from := r.written
	if err := r.write(ctx, r.rate, rowsIn(r.period/5, r.rate)); err != nil {
		return err
	}
	return r.latency(ctx, from, found)
}

func (r *costRun) latency(ctx context.Context, from int, found result) error {
	if err := r.awaitAll(ctx); err != nil {
		return err
	}
	found[median], _ = r.delays(from)
	return nil
}

// prune measures a pass of the pruner, after the relay has stopped adding to the server's CPU time.
func (r *costRun) prune(ctx context.Context, found result) error {
	if !r.workload.prunes {
		return nil
	}
	db := r.job.db
	if !db.pruned { // the first pass has no proof to work with
		if _, err := db.prunerPass(ctx, r.job); err != nil {
			return err
		}
		db.pruned = true
	}
	cpu, err := db.prunerPass(ctx, r.job)
	found[prunerPass] = cpu.Seconds()
	return err
}

// stop shuts the contender down gracefully, so that the next round finds no backlog.
func (r *costRun) stop(ctx context.Context, found result) error {
	peak, err := r.proc.PeakRSS()
	if err != nil {
		return err
	}
	found[memory] = megabytes(peak)
	_, err = r.proc.Stop(ctx)
	return err
}
