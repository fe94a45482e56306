package main

import (
	"context"
	"errors"
	"strconv"
)

// gaps compares polling a backlog with n open gaps and one with a tenth as many. Each row is followed by an unused
// position, and an open transaction keeps the relay from closing any of them.
func (l *lab) gaps(ctx context.Context, n int, reps repetitions) (b *board, err error) {
	type backlog struct {
		db    *database
		shape shape
	}
	large := l.scaled(shape{rows: n, perTxn: 100, stride: 2, held: true})
	small := large
	small.rows = large.rows / 10
	backlogs := map[string]backlog{}
	plan := trial{repetitions: reps}
	for _, s := range []shape{small, large} {
		c := l.polling()
		c.name += ", " + thousands(float64(s.rows)) + " gaps"
		db, openErr := l.newDatabase(ctx, "gaps_"+strconv.Itoa(s.rows), c.needs)
		defer func() { err = errors.Join(err, db.drop()) }()
		if openErr != nil {
			return nil, openErr
		}
		if err := db.fill(ctx, s); err != nil {
			return nil, err
		}
		backlogs[c.name], plan.contenders = backlog{db, s}, append(plan.contenders, c)
	}
	return l.compare(ctx, plan, func(ctx context.Context, c contender) (result, error) {
		b := backlogs[c.name]
		return l.withJob(ctx, b.db, b.shape, c, func(j job) (result, error) { return l.drainOnce(ctx, c, j) })
	})
}
