package polling

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/internal/postgres/visibility"
	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/internal/progress/cursor"
	"github.com/outbox-relay/outbox-relay/internal/progress/eligibility"
	"github.com/outbox-relay/outbox-relay/internal/progress/pinnedsql"
)

// Sample is how the tables are at one moment, as anybody sees them who may read them:
// a relay that waits for the lease too.
type Sample struct {
	At      time.Time
	Err     error  // they could not be looked at; the rest is then empty
	Setup   error  // what would keep a relay from polling them
	Leader  string // owner of the lease; "" if nobody has it
	Waiting int64  // numbers drawn that are not done: events, and some that were rolled back
	Gaps    int64  // of these, those below an event that is done

	Positions map[string]int64 // the stored position of each table, by its name
}

// Watch takes a sample at once and then every interval, until ctx is done. With each sample that succeeds,
// observeStalls receives the results of visibility.Stalled.
func Watch(ctx context.Context, cfg progress.Config, interval time.Duration, observe func(Sample), observeStalls func(stall, err error)) {
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	conn := &pgsession.Persistent{Dial: pgsession.Dialer(cfg.Dial).ForMonitoring}
	defer conn.Close()
	for {
		result := make(chan Sample, 1)
		go func() { result <- sample(ctx, &cfg, conn, observeStalls) }()
		s := awaitSample(result, observe)
		if ctx.Err() != nil {
			return
		}
		observe(s)
		select {
		case <-ctx.Done():
		case <-ticker.C:
		}
	}
}

// awaitSample reports a failure while a sample is overdue, but lets its query run: canceling it would
// close the connection, and a server that is slow may also be full.
func awaitSample(result <-chan Sample, observe func(Sample)) Sample {
	for {
		select {
		case s := <-result:
			return s
		case now := <-time.After(pinnedsql.Timeout):
			observe(Sample{At: now, Err: pinnedsql.ErrUnanswered})
		}
	}
}

func sample(ctx context.Context, c *progress.Config, conn *pgsession.Persistent, observeStalls func(stall, err error)) (s Sample) {
	began := time.Now()
	var readOnly bool
	err := conn.Do(pinnedsql.WithLongTimeout(ctx), func(ctx context.Context, conn *pgx.Conn) error {
		s = Sample{At: began}
		err := s.fill(ctx, c, conn)
		readOnly = pgsession.ReadOnlyByDefault(conn.PgConn())
		if _, misconfigured := errors.AsType[*errclass.Problem](err); misconfigured {
			s.Setup, err = err, nil
		}
		if err == nil {
			observeStalls(visibility.Stalled(ctx, conn))
		}
		return err
	})
	if err != nil {
		conn.Close()
		return Sample{At: began, Err: err}
	}
	if readOnly { // this session would report that problem even after its repair
		conn.Close()
	}
	return s
}

// fill adds the tables that can be polled, and returns what is wrong with the others.
func (s *Sample) fill(ctx context.Context, c *progress.Config, conn *pgx.Conn) error {
	s.Positions = make(map[string]int64)
	found, err := eligibility.Outboxes(ctx, conn, c)
	if err != nil {
		return err
	}
	if len(found.Ready) == 0 {
		return found.Problems
	}
	if err := progress.StoreOf(c).CheckHalted(ctx, conn, false); err != nil {
		return err
	}
	sequences := make([]uint32, len(found.Ready))
	for i, t := range found.Ready {
		sequences[i] = t.Position.SequenceOID
	}
	last, err := new(cursor.SequenceReader).Read(ctx, conn, sequences)
	if err != nil {
		return err
	}
	for i, t := range found.Ready {
		s.Positions[t.String()] = t.Done
		s.Waiting += max(last[i], t.Done) - t.Done + t.Gaps
		s.Gaps += t.Gaps
		s.Leader = cmp.Or(s.Leader, t.Owner)
	}
	return found.Problems
}
