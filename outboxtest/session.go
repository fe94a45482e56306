package outboxtest

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
)

// session calls use in a transaction or savepoint, which it then rolls back.
type session func(ctx context.Context, use func(dbstate.Query) error) error

func pgxSession(db DB) session {
	return func(ctx context.Context, use func(dbstate.Query) error) error {
		tx, err := db.Begin(ctx)
		if err != nil {
			return fmt.Errorf("begin a transaction or savepoint: %w", err)
		}
		err = use(func(ctx context.Context, dst []any, do func() error, query string, args ...any) error {
			// This mode caches no statement on the test's connection, and works in each of its default modes.
			rows, err := tx.Query(ctx, query, append([]any{pgx.QueryExecModeDescribeExec}, args...)...)
			if err != nil {
				return err
			}
			_, err = pgx.ForEachRow(rows, dst, do)
			return err
		})
		return errors.Join(err, tx.Rollback(ctx))
	}
}

// sqlPool is a *sql.DB or *sql.Conn.
type sqlPool interface {
	BeginTx(ctx context.Context, options *sql.TxOptions) (*sql.Tx, error)
}

func sqlSession(db SQLDB) session {
	return func(ctx context.Context, use func(dbstate.Query) error) error {
		if pool, ok := db.(sqlPool); ok {
			tx, err := pool.BeginTx(ctx, nil)
			if err != nil {
				return fmt.Errorf("begin a transaction: %w", err)
			}
			return errors.Join(use(sqlQuery(tx)), tx.Rollback())
		}
		query := sqlQuery(db)
		exec := func(statement string) error { return query(ctx, nil, func() error { return nil }, statement) }
		if err := exec("SAVEPOINT outboxtest"); err != nil {
			return fmt.Errorf("create a savepoint: %w; pass an open transaction or a *sql.DB", err)
		}
		return errors.Join(use(query), exec("ROLLBACK TO outboxtest"), exec("RELEASE outboxtest"))
	}
}

// sqlQuery exchanges arrays as text, because database/sql has no array types.
func sqlQuery(db SQLDB) dbstate.Query {
	types := pgtype.NewMap()
	return func(ctx context.Context, dst []any, do func() error, query string, args ...any) error {
		args, dst = slices.Clone(args), slices.Clone(dst)
		for i, arg := range args {
			if oids, ok := arg.([]uint32); ok {
				text, err := types.Encode(pgtype.OIDArrayOID, pgtype.TextFormatCode, oids, nil)
				if err != nil {
					return err
				}
				args[i] = string(text)
			}
		}
		for i, target := range dst {
			if _, ok := target.(*[]string); ok {
				dst[i] = types.SQLScanner(target)
			}
		}
		rows, err := db.QueryContext(ctx, query, args...)
		if err != nil {
			return err
		}
		defer rows.Close() //nolint:errcheck // rows.Err reports the failure
		for rows.Next() {
			if err := rows.Scan(dst...); err != nil {
				return err
			}
			if err := do(); err != nil {
				return err
			}
		}
		return rows.Err()
	}
}
