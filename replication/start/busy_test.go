package start_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/replication/start"
	"github.com/outbox-relay/outbox-relay/test/harness/faultproxy"
	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

func TestWatchKeepsItsConnectionToASlowServer(t *testing.T) {
	t.Parallel()
	db := pgtest.NewDB(t)
	db.Exec(t, outboxTable)
	proxy, dsn := faultproxy.Before(t, db.DSN)
	cfg, connected := config(t, db), make(chan struct{}, 1)
	cfg.Connect = func() (*pgx.ConnConfig, error) {
		select {
		case connected <- struct{}{}:
			return pgx.ParseConfig(dsn)
		default:
			return nil, errors.New("no connection is free")
		}
	}
	ctx, cancel := context.WithCancel(within(t))
	defer cancel()
	var stalled, reported, resumed bool
	start.Watch(ctx, cfg, time.Second, func(s start.Sample) {
		switch {
		case s.Err == nil && !stalled:
			stalled = true
			proxy.SetSQL(faultproxy.Faults{Stall: true})
		case s.Err != nil && stalled:
			reported = true
			proxy.Heal()
		case s.Err == nil:
			resumed = true
			cancel()
		}
	})
	if !reported || !resumed {
		t.Errorf("the stall was reported: %t, and sampling resumed: %t", reported, resumed)
	}
}

// stopAtBlockerQuery stalls the query for the transactions that block a new slot, and then stops the start.
type stopAtBlockerQuery struct {
	*events
	proxy *faultproxy.Proxy
	stop  context.CancelFunc
}

func (s stopAtBlockerQuery) WaitingForTransaction(int32, string, string, time.Duration) {
	s.proxy.SetSQL(faultproxy.Faults{Stall: true})
	time.AfterFunc(3*time.Second, s.stop) // the next query is in flight by then
}

func TestStopEndsSlotCreationOnAServerThatDoesNotRespond(t *testing.T) {
	t.Parallel()
	db := pgtest.CreateDB(t, pgtest.New(t, pgserver.Config{})) // the open transaction blocks all slots of a server
	db.Exec(t, outboxTable)
	if _, err := db.Connect(t).Exec(t.Context(), `BEGIN; SELECT pg_current_xact_id()`); err != nil {
		t.Fatal(err)
	}
	proxy, dsn := faultproxy.Before(t, db.DSN)
	defer proxy.Heal()
	cfg := config(t, db)
	cfg.Connect = func() (*pgx.ConnConfig, error) { return pgx.ParseConfig(dsn) }
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	opened := make(chan error, 1)
	go func() {
		_, err := start.Open(ctx, cfg, &start.Memory{}, stopAtBlockerQuery{newEvents(), proxy, stop})
		opened <- err
	}()
	select {
	case err := <-opened:
		if err == nil || ctx.Err() == nil {
			t.Errorf("the start ended by itself, with %v", err)
		}
	case <-within(t).Done():
		t.Error("the start ignores the stop")
	}
}
