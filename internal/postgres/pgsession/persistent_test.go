package pgsession_test

import (
	"context"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/test/harness/faultproxy"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

func TestPersistentReplacesALostConnection(t *testing.T) {
	t.Parallel()
	proxy, dsn := faultproxy.Before(t, pgtest.NewDB(t).DSN)
	conn := pgsession.Persistent{Dial: func(ctx context.Context) (*pgx.Conn, error) { return pgx.Connect(ctx, dsn) }}
	defer conn.Close()
	ping := func(ctx context.Context, conn *pgx.Conn) error { return conn.Ping(ctx) }
	must(t, conn.Do(t.Context(), ping))
	for name, lose := range map[string]func() int{"reset": func() int { return proxy.Cut(faultproxy.RST) }, "half-open": proxy.Forget} {
		before := conn.Conn
		lose()
		if err := conn.Do(wait.Context(t, timeout), ping); err != nil || conn.Conn == before {
			t.Errorf("%s: the connection was not replaced: %v", name, err)
		}
	}
}
