package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
	"golang.org/x/sync/errgroup"

	"github.com/outbox-relay/outbox-relay/internal/pruner/install"
)

const (
	namePruner = "outbox-pruner"
	// writerRate is the transactions per second of the application beside the pruner.
	writerRate = 500
)

var pruningGoal = goal{what: "Rows/s: pruned ÷ sent", atLeast: true, limit: 0.5, ratio: true, got: func(b *board) spread {
	return sum(ratios(b.values(namePruner, pruneSpeed), b.values(namePruner, speed)))
}}

func pruned(title string, s shape) comparison {
	run := func(ctx context.Context, l *lab, reps repetitions) (*board, error) {
		s := l.scaled(s)
		plan := trial{contenders: []contender{{name: namePruner}}, rows: s.rows, repetitions: reps, timeout: largeTimeout, warmUps: 1}
		return l.compare(ctx, plan, func(ctx context.Context, _ contender) (result, error) { return l.sendAndPrune(ctx, s) })
	}
	return comparison{section: pruning, size: normal, title: title, run: run, goals: []goal{pruningGoal}}
}

// sendAndPrune measures the relay on a backlog, and then the pruner on the same rows.
func (l *lab) sendAndPrune(ctx context.Context, s shape) (_ result, err error) {
	relay := l.streaming()
	db, err := l.newDatabase(ctx, "backlog", relay.needs)
	defer func() { err = errors.Join(err, db.drop()) }()
	if err == nil {
		err = errors.Join(db.exec(ctx, install.CreateStateSQL(install.DefaultState)), db.fill(ctx, s))
	}
	if err != nil {
		return nil, err
	}
	return l.withJob(ctx, db, s, relay, func(j job) (_ result, err error) {
		// The pruner would wait for that relay.
		if err := db.exec(ctx, "DELETE FROM outbox_relay WHERE name = $1", origin); err != nil {
			return nil, err
		}
		sent, err := l.drainOnce(ctx, relay, j)
		if err != nil {
			return nil, err
		}
		p, err := relay.start(ctx, j)
		if err != nil {
			return nil, err
		}
		defer func() { err = errors.Join(err, p.Close()) }()
		if err := db.await(ctx, "SELECT done >= $1 FROM outbox_relay", s.rows); err != nil {
			return nil, withOutput(err, p)
		}
		r := result{speed: sent[speed]}
		return r, l.pruneBesideWriters(ctx, j, r)
	})
}

// pruneBesideWriters measures the application's commits first without the pruner, and then during one pass.
func (l *lab) pruneBesideWriters(ctx context.Context, j job, found result) error {
	// Old rows are usually hinted, and the first change of their page after a checkpoint writes all of it to the WAL.
	for _, sql := range []string{"VACUUM ANALYZE outbox", "CHECKPOINT"} {
		if err := j.db.exec(ctx, sql); err != nil {
			return err
		}
	}
	path, err := l.pruner(ctx)
	if err != nil {
		return err
	}
	found[commitTailAlone], err = commitTailDuring(ctx, j, func() error { return j.db.exec(ctx, "SELECT pg_sleep($1)", l.period.Seconds()) })
	if err != nil {
		return err
	}
	found[commitTail], err = commitTailDuring(ctx, j, func() error {
		began := time.Now()
		_, err := runPruner(ctx, path, j)
		found[pruneSpeed] = float64(j.rows) / time.Since(began).Seconds()
		return err
	})
	if err != nil {
		return err
	}
	var left int
	if err := j.db.conn.QueryRow(ctx, "SELECT count(*) FROM outbox WHERE position < $1", j.rows).Scan(&left); err != nil || left > 0 {
		return errors.Join(err, fmt.Errorf("the pruner has left %d rows", left))
	}
	return nil
}

// commitTailDuring writes events while do runs, and returns the 99th percentile of their transactions in milliseconds.
func commitTailDuring(ctx context.Context, j job, do func() error) (float64, error) {
	var mu sync.Mutex
	var durations []float64
	insert := func(ctx context.Context, conn *pgx.Conn, n int) error {
		began := time.Now()
		_, err := conn.Exec(ctx, `INSERT INTO outbox (id, aggregatetype, aggregateid, type, payload)
			VALUES (gen_random_uuid(), 'type-00', $1, 'Changed', $2)`, strconv.Itoa(n), payload)
		mu.Lock()
		defer mu.Unlock()
		durations = append(durations, time.Since(began).Seconds()*1000)
		return err
	}
	writing, stop := context.WithCancel(ctx)
	var writer errgroup.Group
	writer.Go(func() error { return atRate(writing, j.dsn, writerRate, rowsIn(largeTimeout, writerRate), insert) })
	err := do()
	stop()
	if err = errors.Join(err, writer.Wait()); err != nil {
		return 0, err
	}
	return percentile(durations, 0.99), nil
}
