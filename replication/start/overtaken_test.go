package start_test

import (
	"context"
	"net"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/replication/start"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

// interference acts between a start's look and its step.
type interference struct {
	*events
	act func()
}

func (i interference) MayLead(context.Context) bool {
	i.act()
	return true
}

func TestLostRaceForTheSlotIsTransientIfTheNextLookFails(t *testing.T) {
	t.Parallel()
	db := pgtest.NewDB(t)
	db.Exec(t, outboxTable+`; CREATE PUBLICATION outbox FOR TABLE outbox`)
	cfg := config(t, db)
	cfg.CreateSlot = true
	var conns []net.Conn
	cfg.Connect = func() (*pgx.ConnConfig, error) {
		parsed, err := pgx.ParseConfig(db.DSN)
		if err != nil {
			return nil, err
		}
		parsed.AfterConnect = func(_ context.Context, conn *pgconn.PgConn) error {
			conns = append(conns, conn.Conn())
			return nil
		}
		return parsed, nil
	}
	anotherRelayWins := func() {
		db.Exec(t, `SELECT pg_create_logical_replication_slot(current_database(), 'pgoutput')`)
		must(t, conns[0].Close()) // the one for the looks
	}
	_, err := start.Open(within(t), cfg, new(start.Memory), interference{newEvents(), anotherRelayWins})
	if err == nil || !strings.Contains(err.Error(), "already exists") || errclass.Of(err) != errclass.Transient {
		t.Errorf("got %v, want a transient error", err)
	}
}
