package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"golang.org/x/sync/errgroup"
)

// busyRate is the transactions per second of a busy database, including the events.
const busyRate = 100 * sparseRate

var busyDatabaseGoals = []goal{
	relative(nameRelay, nameBaseline, programLoad, 0.6),
	relative(nameRelay, nameDebezium, programLoad, 1),
	relative(nameLinger, nameDebezium, programLoad, 0.5),
	lingerLatencyGoal,
	relative(nameRelay, nameBaseline, backendLoad, 0.75),
	atMost(nameRelay, progressVersions, 2),
	exceeds(nameRelay, nameBaseline, median, 1.5),
}

// measureBusyDatabase measures what each contender costs in a database where most transactions have no event.
func measureBusyDatabase(ctx context.Context, l *lab, reps repetitions) (*board, error) {
	if err := l.warmUpLive(ctx); err != nil {
		return nil, err
	}
	contenders := slices.Concat(l.relays(), []contender{l.lingering()}, l.debeziums(latencyConnector, latencyWorker))
	plan := trial{contenders: contenders, repetitions: reps, timeout: jvmTimeout}
	return l.compare(ctx, plan, func(ctx context.Context, c contender) (result, error) {
		return l.withTraffic(ctx, c, sparseRate, func(live *liveRun) (result, error) {
			r := &busyRun{liveRun: live, window: l.window}
			return r.measure(ctx, r.prepare, r.begin, r.warmWithBursts, r.observeUnderLoad)
		})
	})
}

// busyRun is one run in a busy database.
type busyRun struct {
	*liveRun
	window       time.Duration
	otherCommits atomic.Int64
}

// countVersionsSQL counts with a trigger, because a backend reports to pg_stat_user_tables up to ten seconds late.
const countVersionsSQL = `
	CREATE FUNCTION count_version() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN PERFORM nextval('public.progress_versions'); RETURN NULL; END$$;
	CREATE TRIGGER count_version AFTER INSERT OR UPDATE ON outbox_relay FOR EACH ROW EXECUTE FUNCTION count_version()`

func (r *busyRun) prepare(ctx context.Context, _ result) error {
	err := r.job.db.exec(ctx, "CREATE TABLE other (id int, data text); CREATE SEQUENCE progress_versions")
	if err != nil || r.contender.needs != forRecovery {
		return err
	}
	return r.job.db.exec(ctx, countVersionsSQL)
}

// observeUnderLoad writes to the other table during both the warm-up and the measurement.
func (r *busyRun) observeUnderLoad(ctx context.Context, found result) error {
	const rate = busyRate - sparseRate
	writing, stop := context.WithCancel(ctx)
	var writer errgroup.Group
	writer.Go(func() error { return atRate(writing, r.dsn, rate, rowsIn(jvmTimeout, rate), r.commitOther) })
	err := r.observe(ctx, found)
	stop()
	return errors.Join(err, writer.Wait())
}

func (r *busyRun) commitOther(ctx context.Context, conn *pgx.Conn, n int) error {
	if _, err := conn.Exec(ctx, "INSERT INTO other VALUES ($1, repeat('x', 100))", n); err != nil {
		return fmt.Errorf("write to the other table: %w", err)
	}
	r.otherCommits.Add(1)
	return nil
}

func (r *busyRun) observe(ctx context.Context, found result) error {
	if err := r.warmWithWorkload(ctx, found); err != nil {
		return err
	}
	warmUp := r.window * 3 / 10 // the relay checks more often in its first three seconds
	if err := r.write(ctx, r.rate, rowsIn(warmUp, r.rate)); err != nil {
		return err
	}
	from := r.written
	before, err := r.sample(ctx)
	if err != nil {
		return err
	}
	if err := r.write(ctx, r.rate, rowsIn(r.window, r.rate)+1); err != nil { // the first event is due at once
		return err
	}
	after, err := r.sample(ctx)
	if err != nil {
		return err
	}
	if err := r.awaitAll(ctx); err != nil {
		return err
	}
	elapsed := after.at.Sub(before.at).Seconds()
	found[programLoad] = 1000 * (after.programCPU - before.programCPU).Seconds() / elapsed
	found[backendLoad] = 1000 * after.backends.since(before.backends).Seconds() / elapsed
	found[walsenderLoad] = 1000 * after.walsenders.since(before.walsenders).Seconds() / elapsed
	found[transactionRate] = float64(after.commits-before.commits) / elapsed
	found[median], found[tail] = r.delays(from)
	if r.contender.needs == forRecovery {
		found[progressVersions] = float64(after.versions-before.versions) / elapsed
	}
	return nil
}

// busySample holds the counters of a run at one time.
type busySample struct {
	at         time.Time
	programCPU time.Duration
	backends   cpuByProcess
	walsenders cpuByProcess
	versions   int64 // of the progress row
	commits    int64 // of the application
}

func (r *busyRun) sample(ctx context.Context) (busySample, error) {
	db := r.job.db
	s := busySample{at: time.Now(), commits: r.otherCommits.Load() + int64(r.written)}
	versionsErr := db.conn.QueryRow(ctx, "SELECT last_value + is_called::int FROM progress_versions").Scan(&s.versions)
	var programErr, backendsErr, walsendersErr error
	s.programCPU, programErr = r.proc.CPU()
	s.backends, backendsErr = db.contenderCPU(ctx, clientBackend)
	s.walsenders, walsendersErr = db.contenderCPU(ctx, walsender)
	return s, errors.Join(versionsErr, programErr, backendsErr, walsendersErr)
}
