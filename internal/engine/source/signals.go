package source

import (
	"cmp"
	"context"
	"fmt"
	"hash/fnv"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/internal/progress"
)

// Signal is a message between the relays of one slot or progress row.
type Signal string

// The signals. Their text is part of the lock key, so it must not change between releases.
const (
	TakeoverRequest Signal = "takeover request" // from a leader that cannot reach Kafka
	TakeoverOffer   Signal = "takeover offer"   // from a standby that can
)

// signalTimeout bounds connecting and querying, beyond the time for which a signal is raised.
const signalTimeout = 5 * time.Second

// Signals exchanges signals through PostgreSQL, the only server that all relays are known to reach.
//
// A signal is a shared advisory lock that a single statement holds. That needs no privilege, writes
// no WAL and works through a transaction pooler. It also ends by itself, so a sender that vanishes
// or freezes leaves no stale signal. Signals is not safe for concurrent use.
type Signals struct {
	dial  func(context.Context) (*pgx.Conn, error)
	scope string
	conn  *pgx.Conn // nil until it is needed
}

// Signals does not connect. The caller must Close the result.
func (s *Settings) Signals() *Signals {
	table := cmp.Or(s.Polling.Progress, progress.DefaultProgress) // a relay keeps its locks when it gives up the table
	return &Signals{dial: s.Polling.Dial, scope: table.String() + " " + s.Polling.Name}
}

func (s *Signals) key(signal Signal) int64 {
	hash := fnv.New64a()
	fmt.Fprintf(hash, "outbox-relay %s %s", signal, s.scope)
	return int64(hash.Sum64() >> 1)
}

// Raise shows the signal to the other relays for the duration, and returns after it.
func (s *Signals) Raise(ctx context.Context, signal Signal, duration time.Duration) error {
	// The server completes one message without the client. PgDog accepts SET beside other statements only after BEGIN.
	sql := fmt.Sprintf(`BEGIN; SET LOCAL statement_timeout = 0; SET LOCAL lock_timeout = 0;
		SELECT pg_catalog.pg_advisory_xact_lock_shared(%d); SELECT pg_catalog.pg_sleep(%g); COMMIT`, s.key(signal), duration.Seconds())
	return s.use(ctx, duration+signalTimeout, func(ctx context.Context) error {
		if err := s.conn.PgConn().Exec(ctx, sql).Close(); err != nil {
			return fmt.Errorf("send a %s: %w", signal, err)
		}
		return nil
	})
}

// Raised reports whether another relay shows the signal now. Two relays that check the same signal
// at the same instant can mistake each other for its sender.
func (s *Signals) Raised(ctx context.Context, signal Signal) (raised bool, err error) {
	err = s.use(ctx, signalTimeout, func(ctx context.Context) error {
		const sql = `SELECT NOT pg_catalog.pg_try_advisory_xact_lock($1::int8)`
		if err := s.conn.QueryRow(ctx, sql, s.key(signal)).Scan(&raised); err != nil {
			return fmt.Errorf("check for a %s: %w", signal, err)
		}
		return nil
	})
	return raised, err
}

// use connects if necessary, and discards the connection after an error.
func (s *Signals) use(ctx context.Context, timeout time.Duration, query func(context.Context) error) (err error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if s.conn == nil {
		if s.conn, err = s.dial(ctx); err != nil {
			return err
		}
	}
	if err = query(ctx); err != nil {
		s.Close()
	}
	return err
}

// Close releases the connection. The next call opens another.
func (s *Signals) Close() {
	pgsession.Close(s.conn) //nolint:errcheck // it holds no state
	s.conn = nil
}
