package pgsession

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

const (
	// A statement is frequent from its frequentUses-th run, as long as it runs in each countPeriod.
	frequentUses = 3
	countPeriod  = 10 * time.Second

	// MaxPrepared bounds a cache of prepared statements, and so the memory of the backend.
	MaxPrepared = 128
)

// uses counts the runs of the statements that ran in this period or the previous one.
type uses struct {
	current, previous map[string]int
	since             time.Time
}

// Frequent counts a run of a statement, and reports whether it should be prepared. Planning costs
// PostgreSQL several times as much as executing a small query. Behind a proxy, it is always false.
func Frequent(conn *pgconn.PgConn, sql string) bool {
	if !Direct(conn) {
		return false
	}
	const key = "pgsession.uses"
	u, found := conn.CustomData()[key].(*uses)
	if !found {
		u = new(uses)
		conn.CustomData()[key] = u
	}
	if time.Since(u.since) >= countPeriod {
		*u = uses{current: make(map[string]int), previous: u.current, since: time.Now()}
	}
	u.current[sql] = max(u.current[sql], u.previous[sql]) + 1
	return u.current[sql] >= frequentUses
}

// Mode is the first argument of a query that may be frequent. The types of its results must not
// depend on a table's definition.
func Mode(conn *pgx.Conn, sql string) pgx.QueryExecMode {
	if Frequent(conn.PgConn(), sql) {
		return pgx.QueryExecModeCacheStatement
	}
	return pgx.QueryExecModeExec
}

const planCacheMode, forceGenericPlan = "plan_cache_mode", "force_generic_plan"

// ForMonitoring is for a connection that only repeats queries of the catalog. If it is direct, it plans
// each prepared one once instead of for each list of tables, and uses no JIT.
func (dial Dialer) ForMonitoring(ctx context.Context) (*pgx.Conn, error) {
	conn, err := dial(ctx)
	if err != nil || !Direct(conn.PgConn()) {
		return conn, err
	}
	if _, err := conn.Exec(ctx, "SET "+planCacheMode+" = "+forceGenericPlan+"; SET jit = off"); err != nil {
		Close(conn) //nolint:errcheck // the first error is the cause
		return nil, err
	}
	return conn, nil
}
