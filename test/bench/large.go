package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/test/harness/procs"
)

const (
	largestOutbox   = 2_000_000
	largeTimeout    = 20 * time.Minute // of one operation, and of loading the rows
	largeDeadLetter = 30_000           // bytes, which exceed the max.request.size of the relay that loads the topics
)

// largeOutbox is an installation in polling mode that -setup has prepared. Polling fills the topic without decoding any WAL.
type largeOutbox struct {
	lab *lab
	job
	config   string    // the file that both programs read
	written  int       // rows so far; the number of each is also its id
	soughtID int       // of an event in the middle of the topic
	markedAt time.Time // after the pruner's first pass, which saw only the oldest rows
}

func largeComparison(title string, rows int) comparison {
	run := func(ctx context.Context, l *lab, _ repetitions) (*board, error) { return l.large(ctx, rows) }
	var goals []goal
	for _, name := range []string{nameFind, nameAudit, nameRedrive} {
		goals = append(goals, atMost(name, memory, 256))
	}
	return comparison{section: largeOutboxes, size: short, title: title, run: run, goals: goals}
}

// large runs each operation once, on one outbox. -rows shrinks all sizes alike, so that their ratio stays.
func (l *lab) large(ctx context.Context, rows int) (b *board, err error) {
	if l.rows > 0 && l.rows < largestOutbox {
		rows = max(10, rows*l.rows/largestOutbox)
	}
	db := &database{lab: l, server: l.postgres, name: "large"}
	defer func() { err = errors.Join(err, db.drop()) }()
	if err := l.postgres.CreateDatabase(ctx, db.name); err != nil {
		return nil, err
	}
	_, err = l.withTopics(ctx, db, shape{rows: rows, partitions: min(l.partitions, 6)}, contender{}, func(j job) (result, error) {
		o := &largeOutbox{lab: l, job: j, config: filepath.Join(j.dir, "outbox.conf")}
		if err := o.prepare(ctx); err != nil {
			return nil, err
		}
		operations := map[string]operation{}
		plan := trial{rows: rows, repetitions: singleRound, timeout: largeTimeout}
		for _, op := range o.operations() {
			operations[op.name] = op
			plan.contenders = append(plan.contenders, contender{name: op.name})
		}
		b, err = l.compare(ctx, plan, func(ctx context.Context, c contender) (result, error) { return operations[c.name].run(ctx) })
		return nil, errors.Join(err, l.deleteTopics([]string{o.deadTopic()}))
	})
	return b, err
}

func (o *largeOutbox) deadTopic() string { return o.prefix + "dead" }

// due is the number of rows that the pruner has to delete.
func (o *largeOutbox) due() int { return max(1, o.rows/50) }

func (o *largeOutbox) prepare(ctx context.Context) (err error) {
	ctx, cancel := context.WithTimeout(ctx, largeTimeout)
	defer cancel()
	options := []string{
		"database.url=" + strings.Replace(o.dsn, "postgres@", "outbox_relay@", 1),
		"bootstrap.servers=" + o.bootstrap,
		"mode=polling",
		"route.topic.replacement=" + o.topics[0],
		"errors.tolerance=all",
		"errors.deadletterqueue.topic.name=" + o.deadTopic(),
		"web.listen-address=127.0.0.1:0",
		"pruner.web.listen-address=127.0.0.1:0",
	}
	if err := os.WriteFile(o.config, []byte(strings.Join(options, "\n")+"\n"), 0o600); err != nil {
		return err
	}
	if err := o.reconnect(ctx); err != nil {
		return err
	}
	if _, err := o.runToEnd(ctx, o.lab.relay, o.setupArgs()...); err != nil {
		return err
	}
	if err := o.withRelay(ctx, func(*procs.Proc) error { return o.fill(ctx) }, "-max.request.size", fmt.Sprint(largeDeadLetter-1)); err != nil {
		return err
	}
	return o.db.exec(ctx, "ANALYZE outbox") // as autovacuum would
}

func (o *largeOutbox) setupArgs(more ...string) []string {
	return append([]string{"-setup", "-setup.url", o.dsn}, more...)
}

// fill writes the rows while the relay sends them.
func (o *largeOutbox) fill(ctx context.Context) error {
	o.lab.say("writing and sending %s rows", thousands(float64(o.rows)))
	if err := o.deliver(ctx, o.due(), 0); err != nil {
		return err
	}
	if _, err := o.prune(ctx, time.Hour); err != nil {
		return err
	}
	o.markedAt = time.Now()
	if err := o.deliver(ctx, o.rows/2-o.written, 0); err != nil {
		return err
	}
	// The rows arrive hundreds of times faster than in production, and the relay falls behind. So the sought event gets
	// a second of its own, in which its record is as close to its row's time as that of a live event.
	o.soughtID = o.written + 1
	const awaitNextSecond = "SELECT pg_sleep_until(date_trunc('second', clock_timestamp()) + interval '1 second')"
	later := min(1000, o.rows/10)
	for _, step := range []func() error{
		func() error { return o.db.exec(ctx, awaitNextSecond) },
		func() error { return o.deliver(ctx, 1, 0) },
		func() error { return o.db.exec(ctx, awaitNextSecond) },
		func() error { return o.deliver(ctx, o.rows-o.written-1-later, 0) },
		func() error { return o.deliver(ctx, 1, largeDeadLetter) },
		func() error { return o.deliver(ctx, later, 0) },
	} {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

// insert writes small rows with ascending ids, which keeps both indexes cheap to maintain.
func (o *largeOutbox) insert(ctx context.Context, rows, padding int) error {
	const perTransaction = 50_000
	for end := o.written + rows; o.written < end; o.written = min(end, o.written+perTransaction) {
		err := o.db.exec(ctx, `INSERT INTO outbox (id, aggregatetype, aggregateid, type, payload)
			SELECT lpad(to_hex(n), 32, '0')::uuid, 'order', 'key-' || n % 100000, 'Changed', $3::text::jsonb FROM generate_series($1::int8, $2::int8) n`,
			o.written+1, min(end, o.written+perTransaction), jsonOfSize(30+padding))
		if err != nil {
			return err
		}
	}
	return nil
}

func (o *largeOutbox) deliver(ctx context.Context, rows, padding int) error {
	if err := o.insert(ctx, rows, padding); err != nil {
		return err
	}
	return o.db.await(ctx, "SELECT done >= $1 FROM outbox_relay WHERE name = 'outbox_relay'", o.written)
}

func (o *largeOutbox) start(program string, args ...string) (*procs.Proc, error) {
	return procs.Start(procs.Config{Path: program, Args: append([]string{"-config", o.config}, args...)})
}

// withRelay runs the relay during do.
func (o *largeOutbox) withRelay(ctx context.Context, do func(relay *procs.Proc) error, args ...string) (err error) {
	p, err := o.start(o.lab.relay, args...)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, p.Close()) }()
	if err := do(p); err != nil {
		return withOutput(err, p)
	}
	_, err = p.Stop(ctx)
	return err
}

// runToEnd runs a command that must succeed, and returns its duration and memory.
func (o *largeOutbox) runToEnd(ctx context.Context, program string, args ...string) (r result, err error) {
	began := time.Now()
	p, err := o.start(program, args...)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, p.Close()) }()
	seen, err := contender{ends: true, silent: true}.awaitEnd(ctx, p, nil, o.job)
	if err != nil {
		return nil, withOutput(err, p)
	}
	return result{duration: time.Since(began).Seconds(), memory: megabytes(seen.peak)}, nil
}

// reconnect replaces the benchmark's connection. A backend reports its statistics when it exits.
func (o *largeOutbox) reconnect(ctx context.Context) (err error) {
	if o.db.conn != nil {
		if err := o.db.conn.Close(ctx); err != nil {
			return err
		}
	}
	o.db.conn, err = pgx.Connect(ctx, o.dsn)
	return err
}
