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

// drain measures how fast each contender drains the same backlog.
func (l *lab) drain(ctx context.Context, s shape, reps repetitions) (b *board, err error) {
	s, contenders := l.scaled(s), s.who(l)
	needs := contenders[0].needs
	for _, c := range contenders {
		needs = max(needs, c.needs)
	}
	db, err := l.newDatabase(ctx, "backlog", needs)
	defer func() { err = errors.Join(err, db.drop()) }()
	if err == nil {
		err = db.fill(ctx, s)
	}
	if err != nil {
		return nil, err
	}
	plan := trial{contenders: contenders, rows: s.rows, repetitions: reps, warmUps: 1, timeout: s.timeout}
	if s.timeout > 0 {
		plan.warmUps = 0
	}
	if s.close && !l.quick && reps.rounds > 1 {
		plan.rounds = 2*reps.rounds + 1
	}
	return l.compare(ctx, plan, func(ctx context.Context, c contender) (result, error) {
		return l.withJob(ctx, db, s, c, func(j job) (result, error) { return l.drainOnce(ctx, c, j) })
	})
}

// drainOnce measures one contender until it is done, and kills it then, so that what it has used is what it needed.
func (l *lab) drainOnce(ctx context.Context, c contender, j job) (r result, err error) {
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
	defer func() { err = errors.Join(err, p.Close()) }()
	seen, err := c.awaitEnd(ctx, p, topics, j)
	ended := time.Now()
	if err != nil {
		return nil, withOutput(err, p)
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
	rows, elapsed := float64(j.rows), ended.Sub(began).Seconds()
	r = result{
		speed: rows / elapsed, duration: elapsed, memory: megabytes(seen.peak), cpu: used.Seconds() * 1e6 / rows,
		serverCPU: (cpuAfter - cpuBefore).Seconds() * 1e6 / rows, wal: float64(walAfter-walBefore) / rows,
		brokerCPU: (brokerAfter - brokerBefore).Seconds() * 1e6 / rows,
		totalCPU:  (used + cpuAfter - cpuBefore).Seconds(),
	}
	if seen.firstCount > 0 && seen.firstCount < j.rows {
		r[steady] = float64(j.rows-seen.firstCount) / ended.Sub(seen.firstAt).Seconds()
	}
	if seen.halfCount > 0 {
		r[secondHalf] = float64(j.rows-seen.halfCount) / ended.Sub(seen.halfAt).Seconds()
	}
	return r, err
}

func megabytes(bytes int64) float64 { return float64(bytes) / (1 << 20) }

// withOutput adds a program's last lines to an error.
func withOutput(err error, p *procs.Proc) error {
	return fmt.Errorf("%w; last output:\n%s", err, p.Tail(20))
}

// observation is what awaitEnd saw of a contender.
type observation struct {
	peak       int64     // resident memory in bytes
	firstAt    time.Time // when records were first seen in Kafka
	firstCount int       // how many there were then
	halfAt     time.Time // when at least half of them were first seen
	halfCount  int
}

// awaitEnd waits until all records have arrived, or until a contender that sends none has exited.
func (c contender) awaitEnd(ctx context.Context, p *procs.Proc, topics *kadm.Client, j job) (seen observation, err error) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		exited := false
		select {
		case <-timer.C:
		case <-p.Done():
			if code, err := p.Wait(ctx); err != nil || code != 0 || !c.ends {
				return seen, errors.Join(err, fmt.Errorf("exited with code %d", code))
			}
			exited = true
		case <-ctx.Done():
			return seen, context.Cause(ctx)
		}
		if now, err := p.PeakRSS(); err == nil { // an error means that it has just ended
			seen.peak = now
		}
		if c.silent {
			if exited {
				return seen, nil
			}
			timer.Reset(shortestLook)
			continue
		}
		arrived, err := count(ctx, topics, j.topics)
		if err == nil && c.transactional && arrived >= j.rows {
			arrived, err = countCommitted(ctx, topics, j.topics)
		}
		if err != nil || arrived >= j.rows {
			return seen, err
		}
		if exited {
			return seen, fmt.Errorf("exited after %d of %d records", arrived, j.rows)
		}
		if seen.firstCount == 0 {
			seen.firstAt, seen.firstCount = time.Now(), arrived
		}
		if seen.halfCount == 0 && arrived >= j.rows/2 {
			seen.halfAt, seen.halfCount = time.Now(), arrived
		}
		timer.Reset(nextLook(arrived-seen.firstCount, j.rows-seen.firstCount, time.Since(seen.firstAt)))
	}
}

// countCommitted counts the records in partitions without an open transaction. It uses the producer's sequence numbers,
// because offsets also count transaction markers.
func countCommitted(ctx context.Context, topics *kadm.Client, names []string) (n int, err error) {
	set := kadm.TopicsSet{}
	for _, name := range names {
		set.Add(name)
	}
	described, err := topics.DescribeProducers(ctx, set)
	described.EachProducer(func(p kadm.DescribedProducer) {
		if p.CurrentTxnStartOffset < 0 {
			n += int(p.LastSequence) + 1
		}
	})
	return n, err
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
