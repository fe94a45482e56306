package outbox_test

import (
	"context"
	"testing"

	"github.com/jackc/pgx/v5"
	"go.uber.org/goleak"

	"github.com/outbox-relay/outbox-relay/schema/outbox"
	"github.com/outbox-relay/outbox-relay/test/harness/need"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

func TestMain(m *testing.M) {
	need.SkipExamplesIfShort()
	goleak.VerifyTestMain(pgtest.WithShared(m))
}

// writeFunc writes in a transaction of its own, which it commits unless then returns an error.
type writeFunc func(ctx context.Context, table outbox.Table, then func() error, events ...outbox.Event) error

func commit() error { return nil }

// openPgx connects with more parameters in the connection string.
func openPgx(t testing.TB, db *pgtest.DB, parameters string) writeFunc {
	t.Helper()
	conn, err := pgx.Connect(pgtest.Bounded(t), db.DSN+parameters)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close(context.Background()) })
	return func(ctx context.Context, table outbox.Table, then func() error, events ...outbox.Event) error {
		return pgx.BeginFunc(ctx, conn, func(tx pgx.Tx) error {
			if err := table.Write(ctx, tx, events...); err != nil {
				return err
			}
			return then()
		})
	}
}

func openSQL(t testing.TB, db *pgtest.DB, driver string) writeFunc {
	t.Helper()
	pool := pgtest.Open(t, driver, db)
	return func(ctx context.Context, table outbox.Table, then func() error, events ...outbox.Event) error {
		tx, err := pool.BeginTx(ctx, nil)
		if err != nil {
			return err
		}
		defer tx.Rollback() //nolint:errcheck // after a commit there is nothing to roll back
		if err := table.WriteSQL(ctx, tx, events...); err != nil {
			return err
		}
		if err := then(); err != nil {
			return err
		}
		return tx.Commit()
	}
}

// forEachWriter runs a test with a database of its own for each way to write.
func forEachWriter(t *testing.T, ddl string, test func(t *testing.T, db *pgtest.DB, write writeFunc)) {
	t.Helper()
	type writer struct {
		name string
		open func(testing.TB, *pgtest.DB, string) writeFunc
		with string
	}
	// Poolers that do not keep prepared statements ask for the simple protocol.
	writers := []writer{{"pgx", openPgx, ""}, {"simple protocol", openPgx, "&default_query_exec_mode=simple_protocol"}}
	for _, driver := range pgtest.Drivers {
		writers = append(writers, writer{"database/sql with " + driver, openSQL, driver})
	}
	for _, w := range writers {
		t.Run(w.name, func(t *testing.T) {
			t.Parallel()
			db := pgtest.NewDB(t)
			db.Exec(t, ddl)
			test(t, db, w.open(t, db, w.with))
		})
	}
}
