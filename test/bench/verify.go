package main

import (
	"context"
	"errors"
	"time"
)

// verify measures -verify on a backlog that the relay has just sent. A long comparison runs only once.
func (l *lab) verify(ctx context.Context, s shape, size size, reps repetitions) (b *board, err error) {
	s = l.scaled(s)
	db, err := l.newDatabase(ctx, "backlog", l.streaming().needs)
	defer func() { err = errors.Join(err, db.drop()) }()
	if err == nil {
		err = db.fill(ctx, s)
	}
	if err != nil {
		return nil, err
	}
	plan := trial{contenders: []contender{l.streaming()}, rows: s.rows, repetitions: reps}
	if size == long {
		plan.rounds, plan.timeout = 1, 30*time.Minute
	}
	return l.compare(ctx, plan, func(ctx context.Context, c contender) (result, error) {
		return l.withJob(ctx, db, s, c, func(j job) (result, error) {
			sent, err := l.drainOnce(ctx, c, j)
			if err != nil {
				return nil, err
			}
			// Exit code 0 means that every row has a matching record.
			audit := contender{ends: true, silent: true, start: startRelay(l.relay, "-verify", "true")}
			checked, err := l.drainOnce(ctx, audit, j)
			return result{speed: sent[speed], verifySpeed: checked[speed], verifyMemory: checked[memory]}, err
		})
	})
}
