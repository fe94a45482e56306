package source

import (
	"context"
	"fmt"
	"regexp"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

// PgDog rejects a query that mixes SET with other statements, unless it begins a transaction.
func TestSignalIsOneExplicitTransaction(t *testing.T) {
	t.Parallel()
	db := pgtest.CreateDB(t, pgtest.New(t, pgserver.Config{}))
	signals := &Signals{dial: func(ctx context.Context) (*pgx.Conn, error) { return pgx.Connect(ctx, db.DSN) }}
	defer signals.Close()
	if err := signals.Raise(t.Context(), TakeoverRequest, time.Millisecond); err != nil {
		t.Fatal(err)
	}
	var state, query string
	sql := fmt.Sprint(`SELECT state, query FROM pg_stat_activity WHERE pid = `, signals.conn.PgConn().PID())
	if err := db.Connect(t).QueryRow(t.Context(), sql).Scan(&state, &query); err != nil {
		t.Fatal(err)
	}
	if state != "idle" || !regexp.MustCompile(`(?s)^BEGIN;.*pg_sleep.*; COMMIT$`).MatchString(query) {
		t.Errorf("the backend is %s after %s", state, query)
	}
}
