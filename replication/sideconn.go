package replication

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/internal/postgres/sqlstate"
)

// sideConn is a Stream's SQL connection, for Describe, the visibility check and the probes. It runs one
// query at a time in another goroutine, so the reader can stop waiting for a slow query without canceling
// it, which would close the connection.
type sideConn struct {
	ctx    context.Context // ends with the Stream
	cancel context.CancelFunc
	result chan func() // receives the last step of the running query; nil if there is none
	began  time.Time   // when that query began
	late   bool        // awaitOnce has waited for it in vain

	guarding sync.WaitGroup // the standbyGuard's goroutine, which ends with ctx

	// These belong to the goroutine that holds inUse: that of the running query, or the standbyGuard.
	inUse      sync.Mutex
	conn       pgsession.Persistent
	started    string    // identifies the stream's server; see serverState
	sameServer *pgx.Conn // the last connection that was found to reach that server
}

// retryInterval separates the attempts of a query that fails.
const retryInterval = time.Second

var errUnanswered = errors.New("PostgreSQL has not responded to the query yet; it may be overloaded, or a pooler may have no free connection")

func newSideConn(conn *pgx.Conn, dial pgsession.Dialer, server serverState) *sideConn {
	ctx, cancel := context.WithCancel(context.Background())
	return &sideConn{ctx: ctx, cancel: cancel, conn: pgsession.Persistent{Dial: dial, Conn: conn}, started: server.started}
}

// startQuery must be called only while no query runs. The reader calls finish later, from collect or await.
func startQuery[T any](c *sideConn, query func(context.Context, *pgx.Conn) (T, error), finish func(T, error)) {
	result := make(chan func(), 1)
	c.result, c.began, c.late = result, time.Now(), false
	go func() {
		var value T
		err := c.do(func(ctx context.Context, conn *pgx.Conn) (err error) {
			value, err = query(ctx, conn)
			return err
		})
		result <- func() { finish(value, err) }
	}()
}

// do waits for the connection, and runs a query on it. Any goroutine may call it.
func (c *sideConn) do(query func(context.Context, *pgx.Conn) error) error {
	c.inUse.Lock()
	defer c.inUse.Unlock()
	return c.conn.Do(c.ctx, query)
}

// idle reports whether a query may be started.
func (c *sideConn) idle() bool { return c.result == nil }

// collect finishes a query that has ended, and reports whether the connection is free.
func (c *sideConn) collect() (free bool) {
	select {
	case finish := <-c.result:
		c.result = nil
		finish()
	default:
	}
	return c.idle()
}

// await is collect, but first waits until a query ends, ctx is done or the timeout has passed.
func (c *sideConn) await(ctx context.Context, timeout time.Duration) (free bool) {
	select {
	case finish := <-c.result:
		c.result = nil
		finish()
	case <-ctx.Done():
	case <-time.After(timeout):
	}
	return c.collect()
}

// awaitOnce is await, but waits for each query only once. The query's age does not count: a probe that a network
// outage has delayed is answered just when the delayed events arrive, and they must not pass unchecked.
func (c *sideConn) awaitOnce(ctx context.Context, deadline time.Time) (free bool) {
	if !c.late {
		c.late = !c.await(ctx, time.Until(deadline))
	}
	return c.collect()
}

// close cancels the running query. It may be called more than once.
func (c *sideConn) close() {
	c.cancel()
	c.guarding.Wait()
	if c.result != nil {
		<-c.result
		c.result = nil
	}
	c.conn.Close()
}

// queryRow returns the only row of a query as text.
func queryRow(ctx context.Context, conn *pgx.Conn, sql string) ([][]byte, error) {
	if !pgsession.Frequent(conn.PgConn(), sql) {
		return onlyRow(conn.PgConn().Exec(ctx, sql).ReadAll())
	}
	statement, err := conn.Prepare(ctx, sql, sql) // remembers what it has prepared
	if err != nil {
		return nil, err
	}
	result := conn.PgConn().ExecPrepared(ctx, statement.Name, nil, nil, nil).Read()
	return onlyRow([]*pgconn.Result{result}, result.Err)
}

func onlyRow(results []*pgconn.Result, err error) ([][]byte, error) {
	if err != nil {
		return nil, err
	}
	if len(results) != 1 || len(results[0].Rows) != 1 {
		return nil, errors.New("the query did not return exactly one row")
	}
	return results[0].Rows[0], nil
}

// shuttingDown reports that the server has rejected a connection because it is shutting down. It then
// waits until the stream has confirmed everything, so a stream that needs a query in order to go on must end.
func shuttingDown(err error) bool {
	return sqlstate.Is(err, sqlstate.CannotConnectNow)
}
