package replication

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
)

// A Stream has one SQL connection beside the replication connection, for Describe, the visibility
// check and the probes. The stream is not read during a query, so a lost connection is replaced
// in the background.

const (
	// queryTimeout is shorter than what is left of the lease, which only the reader can renew.
	queryTimeout = 3 * time.Second
	// redialWait is how long a query waits for the first attempt to replace the connection.
	redialWait = 2 * time.Second
	// redialInterval separates further attempts.
	redialInterval = time.Second
)

var errConnecting = errors.New("timed out connecting to PostgreSQL")

// redial is the state of replacing the SQL connection.
type redial struct {
	result   chan dialResult // nil unless an attempt is running
	cancel   context.CancelFunc
	err      error // why there has been no connection since failedAt
	failedAt time.Time
	// rejectedAt is when the last attempt began, if PostgreSQL itself rejected it.
	rejectedAt time.Time
}

type dialResult struct {
	conn  *pgx.Conn
	err   error
	began time.Time
}

// rejected reports whether the server has no room for the connection, or does not accept the login.
// PgBouncer uses another class when it cannot reach the server.
func (r dialResult) rejected() bool {
	const insufficientResources, invalidAuthorization = "53", "28"
	pg, ok := errors.AsType[*pgconn.PgError](r.err)
	return ok && (strings.HasPrefix(pg.Code, insufficientResources) || strings.HasPrefix(pg.Code, invalidAuthorization))
}

func (r *redial) failed(err error) { r.err, r.failedAt = err, time.Now() }

func (s *Stream) startDial() {
	if s.redial.result != nil {
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	result := make(chan dialResult, 1)
	s.redial.result, s.redial.cancel = result, cancel
	go func() {
		began := time.Now()
		conn, err := s.cfg.Dial(ctx)
		result <- dialResult{conn: conn, err: err, began: began}
	}()
}

func (s *Stream) finishDial(r dialResult) error {
	s.redial.cancel()
	s.sql, s.redial = r.conn, redial{err: r.err, failedAt: time.Now()}
	if r.rejected() {
		s.redial.rejectedAt = r.began
	}
	return r.err
}

// dial waits until there is a connection, or an attempt has failed.
func (s *Stream) dial(ctx context.Context) error {
	if s.sql != nil {
		return nil
	}
	s.startDial()
	select {
	case r := <-s.redial.result:
		return s.finishDial(r)
	case <-ctx.Done():
		return ctx.Err()
	}
}

// dialBriefly is dial, but waits only briefly, and not at all while the server is known to be unavailable.
func (s *Stream) dialBriefly(ctx context.Context) error {
	if s.redial.err == nil {
		ctx, cancel := context.WithTimeout(ctx, redialWait)
		defer cancel()
		if s.dial(ctx) != nil {
			s.redial.failed(cmp.Or(s.redial.err, errConnecting))
		}
		return s.redial.err
	}
	select {
	case r := <-s.redial.result:
		return s.finishDial(r)
	default:
	}
	if time.Since(s.redial.failedAt) >= redialInterval {
		s.startDial()
	}
	return s.redial.err
}

// closeSQL does not wait, because closing a connection that has timed out takes seconds.
func (s *Stream) closeSQL() {
	if conn := s.sql; conn != nil {
		s.sql = nil
		s.closing.Go(func() { CloseSQL(conn) }) //nolint:errcheck // nothing depends on it
	}
}

// releaseSQL closes the connection, and ends an attempt to replace it.
func (s *Stream) releaseSQL() {
	if s.redial.result != nil {
		s.redial.cancel()
		s.finishDial(<-s.redial.result) //nolint:errcheck // it was canceled
	}
	s.closeSQL()
	s.closing.Wait()
}

// queryRow returns the only row of a query as text, and when the query began. If the connection
// turns out to be closed, it retries once on a new one.
func (s *Stream) queryRow(ctx context.Context, sql string) (row [][]byte, began time.Time, err error) {
	for range 2 {
		if s.sql == nil {
			if err := s.dialBriefly(ctx); err != nil {
				return nil, began, err
			}
		}
		began = time.Now()
		if row, err = s.execute(ctx, sql); err == nil || !s.sql.IsClosed() {
			break
		}
		s.dropSQL(err)
	}
	return row, began, err
}

// call is pgsession.Call on the connection, which must exist.
func (s *Stream) call(ctx context.Context, function uint32) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	result, err := pgsession.Call(ctx, s.sql.PgConn(), function)
	if s.sql.IsClosed() {
		s.dropSQL(err)
	}
	return result, err
}

// dropSQL discards a connection that an error has closed. After a timeout, the next query does not wait for a new one.
func (s *Stream) dropSQL(err error) {
	s.closeSQL()
	if pgconn.Timeout(err) {
		s.redial.failed(err)
	}
}

func (s *Stream) execute(ctx context.Context, sql string) ([][]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	conn := s.sql.PgConn()
	if !pgsession.Frequent(conn, sql) {
		return onlyRow(conn.Exec(ctx, sql).ReadAll())
	}
	statement, err := s.sql.Prepare(ctx, sql, sql) // remembers what it has prepared
	if err != nil {
		return nil, err
	}
	result := conn.ExecPrepared(ctx, statement.Name, nil, nil, nil).Read()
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
