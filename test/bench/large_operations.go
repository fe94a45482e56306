package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// The operations' names in tables.
const (
	nameFind    = "-verify of one event"
	nameAudit   = "-verify true"
	nameRedrive = "-resend dead-letters"
	nameJoin    = "-setup when the table joins"
	namePrune   = "pruning the oldest 2%"
	nameSweep   = "polling over pruned rows"
)

type operation struct {
	name string
	run  func(context.Context) (result, error)
}

// operations are in an order in which none disturbs a later one.
func (o *largeOutbox) operations() []operation {
	command := func(args ...string) func(context.Context) (result, error) {
		return func(ctx context.Context) (result, error) {
			return o.withReads(ctx, func() (result, error) { return o.runToEnd(ctx, o.lab.relay, args...) })
		}
	}
	return []operation{
		{nameFind, command("-verify", fmt.Sprintf("id = '%032x'", o.soughtID))},
		{nameAudit, command("-verify", "true")},
		{nameRedrive, o.redrive},
		{nameJoin, o.join},
		{namePrune, o.pruneOldest},
		{nameSweep, o.sweep},
	}
}

// withReads adds the buffers of the outbox and its indexes that an operation reads, and the bytes that the broker sends meanwhile.
func (o *largeOutbox) withReads(ctx context.Context, run func() (result, error)) (result, error) {
	before, err := o.readSoFar(ctx)
	if err != nil {
		return nil, err
	}
	r, err := run()
	if err != nil {
		return nil, err
	}
	after, err := o.readSoFar(ctx)
	for m := range after {
		r[m] = after[m] - before[m]
	}
	return r, err
}

func (o *largeOutbox) readSoFar(ctx context.Context) (result, error) {
	// The count includes the little that the broker writes to its own files.
	sent, err := strconv.ParseInt(found(fmt.Sprintf("/proc/%d/io", o.lab.kafka.Pid(0)), `wchar: (\d+)`), 10, 64)
	if err != nil {
		return nil, fmt.Errorf("read the broker's I/O counters: %w", err)
	}
	if err := o.reconnect(ctx); err != nil {
		return nil, err
	}
	var holder uint32
	if o.db.held != nil {
		holder = o.db.held.PgConn().PID()
	}
	err = o.db.await(ctx, `SELECT NOT EXISTS (SELECT FROM pg_stat_activity
		WHERE datname = current_database() AND pid NOT IN (pg_backend_pid(), $1))`, holder)
	if err != nil {
		return nil, err
	}
	var read float64
	err = o.db.conn.QueryRow(ctx, `SELECT heap_blks_read + heap_blks_hit + idx_blks_read + idx_blks_hit
		FROM pg_statio_user_tables WHERE relid = 'public.outbox'::regclass`).Scan(&read)
	return result{buffers: read, kafkaBytes: megabytes(sent)}, err
}

// withRecords gives do a function that counts the records in the events' topic.
func (o *largeOutbox) withRecords(ctx context.Context, do func(records func() (int, error)) (result, error)) (result, error) {
	client, err := kgo.NewClient(kgo.SeedBrokers(o.lab.kafka.Addrs()...))
	if err != nil {
		return nil, err
	}
	defer client.Close()
	return do(func() (int, error) { return count(ctx, kadm.NewClient(client), o.topics) })
}

func (o *largeOutbox) redrive(ctx context.Context) (result, error) {
	return o.withRecords(ctx, func(records func() (int, error)) (result, error) {
		r, err := o.withReads(ctx, func() (result, error) {
			return o.runToEnd(ctx, o.lab.relay, "-resend", "dead-letters", "-resend.confirm")
		})
		if err != nil {
			return nil, err
		}
		if n, err := records(); err != nil || n != o.written {
			return nil, errors.Join(err, fmt.Errorf("the topic has %d records of %d rows", n, o.written))
		}
		return r, nil
	})
}

// join adds the outbox to a second relay, which has run on an empty table. That spares loading a second large table.
func (o *largeOutbox) join(ctx context.Context) (result, error) {
	second := func(tables string) []string { return []string{"-slot.name", "second", "-table.include.list", tables} }
	const small, both = "side.outbox", "side.outbox,public.outbox"
	if err := o.db.exec(ctx, "CREATE SCHEMA side"); err != nil {
		return nil, err
	}
	if _, err := o.runToEnd(ctx, o.lab.relay, o.setupArgs(second(small)...)...); err != nil {
		return nil, err
	}
	awaitStart := func(*procs.Proc) error {
		return o.db.await(ctx, "SELECT bool_and(NOT fresh) FROM outbox_relay WHERE name = 'second'")
	}
	if err := o.withRelay(ctx, awaitStart, second(small)...); err != nil {
		return nil, err
	}
	r, err := o.withReads(ctx, func() (result, error) {
		return o.withWriter(ctx, func() (result, error) { return o.runToEnd(ctx, o.lab.relay, o.setupArgs(second(both)...)...) })
	})
	return r, errors.Join(err, o.db.exec(ctx, "DELETE FROM outbox_relay WHERE name = 'second'"))
}

// withWriter adds the longest time for which the lock that an INSERT takes was unavailable.
func (o *largeOutbox) withWriter(ctx context.Context, run func() (result, error)) (result, error) {
	var r result
	done := make(chan error, 1)
	go func() {
		var err error
		r, err = run()
		done <- err
	}()
	var longest time.Duration
	for tick := time.Tick(5 * time.Millisecond); ; {
		select {
		case err := <-done:
			if err == nil {
				r[pause] = longest.Seconds() * 1000
			}
			return r, err
		case <-tick:
		}
		began := time.Now()
		if err := o.db.exec(ctx, "BEGIN; LOCK outbox IN ROW EXCLUSIVE MODE; ROLLBACK"); err != nil {
			return nil, errors.Join(err, <-done)
		}
		longest = max(longest, time.Since(began))
	}
}

func (o *largeOutbox) prune(ctx context.Context, retention time.Duration) (result, error) {
	pruner, err := o.lab.pruner(ctx)
	if err != nil {
		return nil, err
	}
	return o.runToEnd(ctx, pruner, "-once", "-retention", retention.String())
}

// pruneOldest uses a retention that ends between the pruner's first pass and this one.
func (o *largeOutbox) pruneOldest(ctx context.Context) (result, error) {
	r, err := o.withReads(ctx, func() (result, error) { return o.prune(ctx, time.Since(o.markedAt)/2) })
	if err != nil {
		return nil, err
	}
	var oldest int
	if err := o.db.conn.QueryRow(ctx, "SELECT min(position) FROM outbox").Scan(&oldest); err != nil || oldest != o.due()+1 {
		return nil, errors.Join(err, fmt.Errorf("the oldest remaining position is %d, want %d", oldest, o.due()+1))
	}
	return r, nil
}

// sweep runs the relay after nearly all rows were deleted under an open snapshot, so that they remain as dead rows.
func (o *largeOutbox) sweep(ctx context.Context) (r result, err error) {
	if o.db.held, err = pgx.Connect(ctx, o.dsn); err != nil {
		return nil, err
	}
	if _, err := o.db.held.Exec(ctx, "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1"); err != nil {
		return nil, err
	}
	if err := o.db.exec(ctx, "DELETE FROM outbox WHERE position < $1", o.written); err != nil {
		return nil, err
	}
	return o.withRecords(ctx, func(records func() (int, error)) (result, error) {
		return o.withReads(ctx, func() (r result, err error) {
			err = o.withRelay(ctx, func(relay *procs.Proc) error {
				if r, err = o.trickle(ctx, records); err != nil {
					return err
				}
				peak, err := relay.PeakRSS()
				r[memory] = megabytes(peak)
				return err
			})
			return r, err
		})
	})
}

// trickle writes one event at a time, and returns the longest time that one took to reach Kafka.
func (o *largeOutbox) trickle(ctx context.Context, records func() (int, error)) (result, error) {
	began := time.Now()
	var longest time.Duration
	for tick := time.Tick(100 * time.Millisecond); time.Since(began) < o.lab.window; <-tick {
		before, err := records()
		written := time.Now()
		if err = errors.Join(err, o.insert(ctx, 1, 0)); err != nil {
			return nil, err
		}
		err = wait.Poll(ctx, shortestLook, func(context.Context) error {
			if n, err := records(); err != nil || n > before {
				return err
			}
			return errors.New("the event has not arrived")
		})
		if err != nil {
			return nil, err
		}
		longest = max(longest, time.Since(written))
	}
	return result{duration: time.Since(began).Seconds(), pause: longest.Seconds() * 1000}, nil
}
