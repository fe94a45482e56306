package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/outbox-relay/outbox-relay/test/harness/procs"
)

// flow measures relays while rows are written at a rate per second: their start, their delay, and how soon they are
// back after a kill -9.
func (l *lab) flow(ctx context.Context, rate int) (*board, error) {
	title := thousands(float64(rate)) + " rows/s"
	return l.compare(ctx, title, l.live(), func(ctx context.Context, c contender) (r result, err error) {
		db, err := l.newDatabase(ctx, "live", c.polls)
		defer func() { err = errors.Join(err, db.drop()) }()
		if err != nil {
			return nil, err
		}
		j, err := l.newJob(ctx, db, shape{})
		defer func() { err = errors.Join(err, j.remove()) }()
		if err != nil {
			return nil, err
		}
		run := &liveRun{contender: c, job: j, rate: rate, seconds: l.seconds}
		if run.traffic, err = newTraffic(ctx, j.dsn, l.kafka.Addrs(), j.topics[0], rate*(l.seconds+30)); err != nil {
			return nil, err
		}
		defer run.close()
		if err := l.settle(ctx); err != nil {
			return nil, err
		}
		return run.measure(ctx)
	})
}

// liveRun is a contender between a table that is written to and a consumer that watches.
type liveRun struct {
	*traffic
	contender contender
	job       job
	rate      int
	seconds   int
	proc      *procs.Proc
}

func (r *liveRun) measure(ctx context.Context) (result, error) {
	defer func() {
		if r.proc != nil {
			r.proc.Close()
		}
	}()
	found := result{}
	for _, step := range []func(context.Context, result) error{r.begin, r.run, r.crash} {
		if err := step(ctx, found); err != nil {
			if r.proc != nil {
				err = fmt.Errorf("%w; its last lines:\n%s", err, r.proc.Tail(20))
			}
			return nil, err
		}
	}
	return found, nil
}

// begin starts the contender, for which one row waits.
func (r *liveRun) begin(ctx context.Context, found result) (err error) {
	if err := r.write(ctx, 1, 1); err != nil {
		return err
	}
	started := r.now()
	if r.proc, err = r.contender.start(ctx, r.job); err != nil {
		return err
	}
	err = r.awaitAll(ctx)
	found[first] = seconds(r.firstSentAfter(0) - started)
	return err
}

// run measures the delay while nothing else happens.
func (r *liveRun) run(ctx context.Context, found result) error {
	from, rows := r.written, r.rate*r.seconds
	before, err := r.proc.CPU()
	if err != nil {
		return err
	}
	began := time.Now()
	if err := r.write(ctx, r.rate, rows); err != nil {
		return err
	}
	if err := r.awaitAll(ctx); err != nil {
		return err
	}
	after, err := r.proc.CPU()
	found[share] = 100 * (after - before).Seconds() / time.Since(began).Seconds()
	found[median], found[tail] = r.delays(from + rows/5) // the first fifth warms up
	return err
}

// crash kills the contender and starts it again at once. It measures from the kill to the arrival of the first row that
// was committed after it. All rows must arrive in the end.
func (r *liveRun) crash(ctx context.Context, found result) (err error) {
	writing, stop := context.WithCancel(ctx)
	var writer errgroup.Group
	writer.Go(func() error { return r.write(writing, r.rate, len(r.rows)) })
	defer func() {
		stop()
		err = errors.Join(err, writer.Wait())
		if err == nil {
			err = r.awaitAll(ctx)
		}
	}()
	begun := r.now()
	if err := r.await(ctx, func() bool { return r.firstSentAfter(begun) > 0 }); err != nil {
		return err
	}
	killed := r.now()
	if err := r.proc.Close(); err != nil {
		return err
	}
	if r.proc, err = r.contender.start(ctx, r.job); err != nil {
		return err
	}
	if err := r.await(ctx, func() bool { return r.firstSentAfter(killed) > 0 }); err != nil {
		return err
	}
	found[recovery] = seconds(r.firstSentAfter(killed) - killed)
	return nil
}

func seconds(nanoseconds int64) float64 { return time.Duration(nanoseconds).Seconds() }
