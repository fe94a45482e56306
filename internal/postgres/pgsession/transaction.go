package pgsession

import (
	"cmp"
	"context"
	"maps"
	"time"

	"github.com/jackc/pgx/v5"
)

const (
	// DefaultTimeout is the deadline of a transaction that sets none.
	DefaultTimeout = 30 * time.Second
	// NoTimeout is for work whose duration depends on the size of a table or of the WAL. A server
	// that vanishes meanwhile is still noticed, through the socket's timeouts.
	NoTimeout time.Duration = -1
)

// Tx describes a pinned transaction. The zero value is READ COMMITTED with DefaultTimeout.
//
// The server ends the connection if the transaction is idle for IdleLimit, so nothing inside it may
// wait for Kafka, a timer or the user without a shorter deadline.
type Tx struct {
	Isolation pgx.TxIsoLevel
	ReadOnly  bool
	// Snapshot is the name of an exported snapshot to import.
	Snapshot string
	// LockTimeout bounds each wait for a lock, unless it is 0.
	LockTimeout time.Duration
	// Timeout is the client's deadline for Run and Exec. When it expires, the connection is closed.
	Timeout time.Duration
	// Settings apply until the transaction ends. Every supported version of PostgreSQL must have them.
	Settings Settings
	// GenericPlans keeps a direct connection from planning a prepared statement again for its parameters.
	GenericPlans bool
}

// Run runs do in the transaction, and commits unless do fails. do must use the context that it is given.
func (t Tx) Run(ctx context.Context, conn *pgx.Conn, do func(context.Context) error) error {
	if t.Timeout != NoTimeout {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, cmp.Or(t.Timeout, DefaultTimeout))
		defer cancel()
	}
	return pgx.BeginTxFunc(ctx, conn, pgx.TxOptions{BeginQuery: t.beginSQL(Direct(conn.PgConn()))}, func(pgx.Tx) error { return do(ctx) })
}

// Exec runs sql as the transaction's only query.
func (t Tx) Exec(ctx context.Context, conn *pgx.Conn, sql string, args ...any) error {
	return t.Run(ctx, conn, func(ctx context.Context) error {
		_, err := conn.Exec(ctx, sql, args...)
		return err
	})
}

// Begin opens the transaction and leaves it open, for one that lasts until its connection is closed.
func (t Tx) Begin(ctx context.Context, conn *pgx.Conn) error {
	ctx, cancel := context.WithTimeout(ctx, DefaultTimeout)
	defer cancel()
	return conn.PgConn().Exec(ctx, t.beginSQL(Direct(conn.PgConn()))).Close()
}

// BatchSQL returns the statements that precede and follow the others in a pipelined batch. Snapshot does not apply.
func (t Tx) BatchSQL(direct bool) (begin, pin, commit string) {
	return t.unpinnedSQL(), t.pinSQL(direct), "COMMIT"
}

func (t Tx) unpinnedSQL() string {
	sql := "BEGIN ISOLATION LEVEL " + string(cmp.Or(t.Isolation, pgx.ReadCommitted))
	if t.ReadOnly {
		sql += " READ ONLY"
	}
	return sql
}

func (t Tx) pinSQL(direct bool) string {
	settings := Settings{}
	maps.Copy(settings, t.Settings)
	if t.LockTimeout > 0 {
		settings["lock_timeout"] = Milliseconds(t.LockTimeout)
	}
	if direct {
		if t.GenericPlans {
			settings[planCacheMode] = forceGenericPlan
		}
		return extraSQL(settings)
	}
	return LocalSQL(settings)
}

// beginSQL begins and pins the transaction in one round trip. At REPEATABLE READ, that also takes its snapshot.
func (t Tx) beginSQL(direct bool) string {
	sql := t.unpinnedSQL()
	if !direct {
		sql += liftStatementTimeoutSQL
	}
	if t.Snapshot != "" {
		sql += "; SET TRANSACTION SNAPSHOT " + Literal(t.Snapshot)
	}
	return sql + "; " + t.pinSQL(direct)
}

// Exec runs sql in a default transaction of its own.
func Exec(ctx context.Context, conn *pgx.Conn, sql string, args ...any) error {
	return Tx{}.Exec(ctx, conn, sql, args...)
}

// Ensure runs do in the connection's open transaction, which the caller has pinned, or else in a default one.
func Ensure(ctx context.Context, conn *pgx.Conn, do func(context.Context) error) error {
	const idle = 'I'
	if conn.PgConn().TxStatus() != idle {
		return do(ctx)
	}
	return Tx{}.Run(ctx, conn, do)
}
