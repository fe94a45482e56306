package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outbox-relay/outbox-relay/test/bench/floor"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
)

// runTimeout is for one run of one contender; the slowest drains take half a minute.
const runTimeout = 5 * time.Minute

// warmUps is how many runs come before those that count.
const warmUps = 2

// compare runs each contender in each round. They take turns in being first. A run that fails is an error and leaves
// its place on the board empty.
func (l *lab) compare(ctx context.Context, title string, contenders []contender, run func(context.Context, contender) (result, error)) (*board, error) {
	b := &board{title: title, runs: map[string][]result{}}
	for _, c := range contenders {
		b.names = append(b.names, c.name)
		b.runs[c.name] = make([]result, l.Rounds)
	}
	bounded := func(c contender) (result, error) {
		ctx, cancel := context.WithTimeoutCause(ctx, runTimeout, fmt.Errorf("not done within %v", runTimeout))
		defer cancel()
		return run(ctx, c)
	}
	// The broker's JVM compiles anew for each kind of load, and takes three times the processor meanwhile.
	for range min(l.Rounds-1, warmUps) {
		bounded(contenders[0]) //nolint:errcheck // it shows again in the rounds
	}
	var errs []error
	for round := range l.Rounds {
		for turn := range contenders {
			if ctx.Err() != nil {
				return b, errors.Join(errs...)
			}
			c := contenders[(round+turn)%len(contenders)]
			r, err := bounded(c)
			if err != nil {
				err = fmt.Errorf("%s, round %d: %s: %w", title, round+1, c.name, err)
				errs = append(errs, err)
				l.say("%v", err)
				continue
			}
			b.runs[c.name][round] = r
			l.say("%s, round %d: %s %s", title, round+1, c.name, r)
		}
	}
	return b, errors.Join(errs...)
}

// drain measures how fast each contender drains the same backlog.
func (l *lab) drain(ctx context.Context, s shape) (b *board, err error) {
	contenders := s.who(l)
	db, err := l.newDatabase(ctx, "backlog", contenders[0].polls)
	defer func() { err = errors.Join(err, db.drop()) }()
	if err != nil {
		return nil, err
	}
	l.say("%s: writing %d rows", s.name, s.rows)
	end, err := db.fill(ctx, s)
	if err != nil {
		return nil, err
	}
	return l.compare(ctx, s.name, contenders, func(ctx context.Context, c contender) (r result, err error) {
		j, err := l.newJob(ctx, db, s)
		defer func() { err = errors.Join(err, j.remove()) }()
		if err != nil {
			return nil, err
		}
		j.end = end
		return l.drainOnce(ctx, c, j)
	})
}

// drainOnce measures one contender until it is done, and kills it then, so that what it has used is what it needed.
func (l *lab) drainOnce(ctx context.Context, c contender, j job) (result, error) {
	client, err := kgo.NewClient(kgo.SeedBrokers(l.kafka.Addrs()...))
	if err != nil {
		return nil, err
	}
	defer client.Close()
	topics := kadm.NewClient(client)
	if _, err := topics.ListEndOffsets(ctx, j.topics...); err != nil { // learns who leads the partitions
		return nil, err
	}
	if c.name == nameLeases {
		if err := j.db.exec(ctx, floor.LeasesSQL); err != nil {
			return nil, err
		}
	}
	if err := l.settle(ctx); err != nil {
		return nil, err
	}
	cpuBefore, walBefore, err := j.db.spent(ctx)
	if err != nil {
		return nil, err
	}
	brokerBefore, err := procs.CPU(l.kafka.Pid(0))
	if err != nil {
		return nil, err
	}
	began := time.Now()
	p, err := c.start(ctx, j)
	if err != nil {
		return nil, err
	}
	defer p.Close()
	peak, err := c.awaitEnd(ctx, p, topics, j)
	elapsed := time.Since(began)
	if err != nil {
		return nil, fmt.Errorf("%w; its last lines:\n%s", err, p.Tail(20))
	}
	if err := p.Kill(); err != nil {
		return nil, err
	}
	used, err := p.CPU()
	if err != nil {
		return nil, err
	}
	brokerAfter, err := procs.CPU(l.kafka.Pid(0))
	if err != nil {
		return nil, err
	}
	cpuAfter, walAfter, err := j.db.spent(ctx)
	rows := float64(j.rows)
	return result{
		speed: rows / elapsed.Seconds(), memory: float64(peak) / (1 << 20), cpu: used.Seconds() * 1e6 / rows,
		serverCPU: (cpuAfter - cpuBefore).Seconds() * 1e6 / rows, wal: float64(walAfter-walBefore) / rows,
		brokerCPU: (brokerAfter - brokerBefore).Seconds() * 1e6 / rows,
	}, err
}

// awaitEnd waits until a contender has ended or all records have arrived, and returns its peak memory.
func (c contender) awaitEnd(ctx context.Context, p *procs.Proc, topics *kadm.Client, j job) (peak int64, err error) {
	began := time.Now()
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-timer.C:
		case <-p.Done():
			if code, err := p.Wait(ctx); err != nil || code != 0 || !c.ends {
				return peak, errors.Join(err, fmt.Errorf("it has ended with exit code %d", code))
			}
			return peak, nil
		case <-ctx.Done():
			return peak, context.Cause(ctx)
		}
		if now, err := p.PeakRSS(); err == nil { // an error means that it has just ended
			peak = now
		}
		if c.ends {
			timer.Reset(shortestLook)
			continue
		}
		arrived, err := count(ctx, topics, j.topics)
		if err != nil || arrived >= j.rows {
			return peak, err
		}
		timer.Reset(nextLook(arrived, j.rows, time.Since(began)))
	}
}

// count is how many acknowledged records there are.
func count(ctx context.Context, topics *kadm.Client, names []string) (n int, err error) {
	ends, err := topics.ListEndOffsets(ctx, names...)
	if err != nil {
		return 0, err
	}
	ends.Each(func(o kadm.ListedOffset) { n += int(o.Offset) })
	return n, ends.Error()
}

const (
	shortestLook = 5 * time.Millisecond
	longestLook  = 200 * time.Millisecond
)

// nextLook says when to look again: after a quarter of the time that the rest will take at the rate so far. Looking
// costs the broker something, most of all with many partitions, and only near the end does it matter when.
func nextLook(have, want int, elapsed time.Duration) time.Duration {
	if have == 0 {
		return longestLook / 10
	}
	rest := time.Duration(float64(elapsed) * float64(want-have) / float64(have))
	return min(max(rest/4, shortestLook), longestLook)
}
