package pattern_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/jackc/pgx/v5"
	"golang.org/x/sync/errgroup"

	"github.com/outbox-relay/outbox-relay/examples/orders/service"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// errRollback ends a transaction that must leave nothing behind.
var errRollback = errors.New("roll back")

// within runs a transaction of the service.
func (s *stand) within(t testing.TB, do func(ctx context.Context, tx pgx.Tx) error) {
	t.Helper()
	ctx := wait.Context(t, patience)
	must(t, "change an order", pgx.BeginFunc(ctx, s.conn, func(tx pgx.Tx) error { return do(ctx, tx) }))
}

const (
	writers      = 3
	transactions = 25 // of each writer
)

// trade places ten orders whose ids begin with prefix, all in one transaction, lets several writers at once change them
// in transactions of one to three changes, of which some roll back, and ships them. It returns how many events that has
// committed.
func (s *stand) trade(t testing.TB, prefix string) int {
	t.Helper()
	const events = `SELECT count(*) FROM outbox`
	before := one[int](t, s.conn, events)
	ids := make([]string, 10)
	s.within(t, func(ctx context.Context, tx pgx.Tx) (err error) {
		for i := range ids {
			ids[i] = fmt.Sprintf("%s%d", prefix, i)
			err = errors.Join(err, service.Place(ctx, tx, ids[i], 1000))
		}
		return err
	})
	var g errgroup.Group
	for range writers {
		g.Go(func() error { return s.change(wait.Context(t, patience), ids) })
	}
	must(t, "write", g.Wait())
	for _, id := range ids {
		s.within(t, func(ctx context.Context, tx pgx.Tx) error { return service.Ship(ctx, tx, id) })
	}
	return one[int](t, s.conn, events) - before
}

func (s *stand) change(ctx context.Context, ids []string) error {
	conn, err := pgx.Connect(ctx, s.db.DSN)
	if err != nil {
		return err
	}
	defer conn.Close(ctx)
	for range transactions {
		err := pgx.BeginFunc(ctx, conn, func(tx pgx.Tx) error {
			chosen := rand.Perm(len(ids))[:1+rand.IntN(3)]
			slices.Sort(chosen) // two writers that lock orders the other way round would block each other
			for _, i := range chosen {
				if err := service.Add(ctx, tx, ids[i], rand.Int64N(500)); err != nil {
					return err
				}
			}
			if rand.IntN(5) == 0 {
				return errRollback
			}
			return nil
		})
		if err != nil && !errors.Is(err, errRollback) {
			return err
		}
	}
	return nil
}
