package start

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
)

// Watch repeats the queries of Read every few seconds, and planning them costs PostgreSQL more
// than executing them. These functions prepare a query once it is frequent.

func sampleRow(ctx context.Context, conn *pgx.Conn, sql string, args ...any) pgx.Row {
	return conn.QueryRow(ctx, sql, append([]any{pgsession.Mode(conn, sql)}, args...)...)
}

func sampleRows(ctx context.Context, conn *pgx.Conn, dst []any, do func() error, sql string, args ...any) error {
	return dbstate.On(conn)(ctx, dst, do, sql, args...)
}
