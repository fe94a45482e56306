package pinnedsql

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
)

// keepFor is how long a full cache is kept before it makes room for the tables that are busy now.
const keepFor = time.Minute

// plans are the statements that Transact has prepared on one connection. It uses pgconn's
// batches, to which pgx's own cache does not apply.
type plans struct {
	conn      *pgconn.PgConn
	names     map[string]string // by SQL
	clearedAt time.Time
	serial    int
}

func plansOf(conn *pgconn.PgConn) *plans {
	const key = "query.plans"
	p, found := conn.CustomData()[key].(*plans)
	if !found {
		p = &plans{conn: conn, names: make(map[string]string), clearedAt: time.Now()}
		conn.CustomData()[key] = p
	}
	return p
}

// prepare returns the name of each statement, or "" for one that is not worth preparing.
func (p *plans) prepare(ctx context.Context, conn *pgx.Conn, statements []Statement) ([]string, error) {
	if len(p.names) >= pgsession.MaxPrepared && time.Since(p.clearedAt) >= keepFor {
		if err := p.clear(ctx); err != nil {
			return nil, err
		}
	}
	var due []string
	for _, s := range statements {
		known := p.names[s.SQL] != "" || slices.Contains(due, s.SQL)
		if !known && len(p.names)+len(due) < pgsession.MaxPrepared && pgsession.Frequent(p.conn, s.SQL) {
			due = append(due, s.SQL)
		}
	}
	if err := p.add(ctx, conn, due); err != nil {
		return nil, err
	}
	names := make([]string, len(statements))
	for i, s := range statements {
		names[i] = p.names[s.SQL]
	}
	return names, nil
}

// add prepares statements. That locks their tables, so it needs a transaction with a lock timeout.
func (p *plans) add(ctx context.Context, conn *pgx.Conn, statements []string) error {
	if len(statements) == 0 {
		return nil
	}
	return pgsession.Tx{Timeout: timeoutOf(ctx), LockTimeout: tableLockTimeout}.Run(ctx, conn, func(ctx context.Context) error {
		for _, sql := range statements {
			p.serial++
			name := "outbox_relay_" + strconv.Itoa(p.serial)
			if _, err := p.conn.Prepare(ctx, name, sql, nil); err != nil {
				return err
			}
			p.names[sql] = name // it survives a rollback
		}
		return nil
	})
}

// clear removes the statements one by one, because pgx keeps its own on the same connection.
func (p *plans) clear(ctx context.Context) error {
	p.clearedAt = time.Now()
	for sql, name := range p.names {
		delete(p.names, sql)
		if err := p.conn.Deallocate(ctx, name); err != nil {
			return err
		}
	}
	return nil
}

// outdated reports whether a prepared statement may have failed only because a column's type has changed.
func outdated(err error) bool {
	const featureNotSupported = "0A000" // cached plan must not change result type
	pg, ok := errors.AsType[*pgconn.PgError](err)
	return ok && pg.Code == featureNotSupported
}
