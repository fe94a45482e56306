package start

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/base/backoff"
	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/internal/postgres/visibility"
)

// Sample is what the server says at one moment while a relay runs, and what a start
// would make of it. It comes over a connection of its own, so that it tells the truth when
// the stream is dead.
type Sample struct {
	At     time.Time
	Err    error  // the sample could not be taken; the rest is then empty
	Facts  *Facts // nil with Err
	Tables error  // not nil: new rows may not be relayed

	// HeldBack is why PostgreSQL withholds events until a standby has them, or nil.
	HeldBack error
}

// Slot is the relay's slot, or nil if it is gone or unknown.
func (s *Sample) Slot() *dbstate.Slot {
	if s.Facts == nil {
		return nil
	}
	return s.Facts.Slot
}

// Retained is how many bytes of WAL the server keeps for the slot.
func (f *Facts) Retained() int64 { return f.since(f.Slot.RestartLSN) }

// Unconfirmed is how many bytes of WAL were written since the confirmed position.
func (f *Facts) Unconfirmed() int64 { return f.since(f.Slot.ConfirmedFlushLSN) }

func (f *Facts) since(from dbstate.LSN) int64 {
	if f.End < pglogrepl.LSN(from) {
		return 0
	}
	return int64(f.End - pglogrepl.LSN(from))
}

const (
	// afterFailure is when a failed sample is taken again.
	afterFailure = time.Second
	// firstSamples follow each other as fast: the first is older than the stream.
	firstSamples = 3
)

// Watch takes a Sample every interval until ctx is done, after a failure sooner. It
// connects again by itself.
func Watch(ctx context.Context, cfg Config, interval time.Duration, tell func(Sample)) {
	w := watch{cfg: &cfg, conn: pgsession.Persistent{Dial: pgsession.Dialer(cfg.Dial).ForMonitoring}}
	defer w.close()
	for taken := 0; ; taken++ {
		sample := w.take(ctx, interval)
		if ctx.Err() != nil {
			return
		}
		tell(sample)
		wait := interval
		if sample.Err != nil || taken < firstSamples {
			wait = min(interval, afterFailure)
		} else if sample.Facts.failover.waiting {
			wait = min(interval, standbyStallLimit)
		}
		if backoff.Sleep(ctx, wait) != nil {
			return
		}
	}
}

// watch keeps its connection from one sample to the next.
type watch struct {
	cfg     *Config
	pending chan Sample // nil unless a sample is being taken

	// These belong to the goroutine that takes it.
	conn  pgsession.Persistent
	stall standbyStall
}

// close must follow the end of the context of take.
func (w *watch) close() {
	if w.pending != nil {
		<-w.pending
	}
	w.conn.Close()
}

// take waits for a sample. After the timeout it reports a failure, but leaves the query running for the next call:
// canceling it would close the connection, and a server that is slow may also be full.
func (w *watch) take(ctx context.Context, timeout time.Duration) Sample {
	if w.pending == nil {
		result := make(chan Sample, 1)
		w.pending = result
		go func() { result <- w.sample(ctx) }()
	}
	select {
	case s := <-w.pending:
		w.pending = nil
		return s
	case <-time.After(timeout):
		return w.failed(fmt.Errorf("PostgreSQL has not responded within %s: %w", timeout, context.DeadlineExceeded))
	}
}

func (w *watch) failed(err error) Sample {
	return Sample{At: time.Now(), Err: fmt.Errorf("monitor slot %q: %w", w.cfg.Slot, err)}
}

// watchedFacts are streamFacts, but the slots, which come last, are read with the walsender's wait event.
var watchedFacts = slices.Insert(slices.Clone(streamFacts), len(streamFacts)-1, (*Facts).becomeLoginRole)

func (f *Facts) becomeLoginRole(ctx context.Context, conn *pgx.Conn, _ *Config) error {
	if f.Role.Name == conn.Config().User {
		return nil
	}
	_, err := conn.Exec(ctx, "SELECT "+pgsession.AsLoginRoleSQL)
	return err
}

// sample drops the connection on an error.
func (w *watch) sample(ctx context.Context) Sample {
	s := Sample{At: time.Now()}
	var stalled error
	err := w.conn.Do(ctx, func(ctx context.Context, conn *pgx.Conn) (err error) {
		s.Facts, err = readFacts(ctx, conn, w.cfg, pgsession.NoTimeout, watchedFacts...)
		if err == nil && s.Facts.Settings["synchronous_standby_names"] != "" {
			stalled, err = visibility.Stalled(ctx, conn)
		}
		return err
	})
	if err != nil {
		w.conn.Close()
		return w.failed(err)
	}
	s.Tables = newRows(Decide(w.cfg, s.Facts, &Memory{HadSlot: true}))
	s.HeldBack = errors.Join(w.stall.observe(s.At, s.Facts.failover), s.Facts.replay.stalled(), stalled)
	return s
}

// newRows joins what keeps new rows from being relayed. The slot's own trouble ends or
// mends the stream, which tells it.
func newRows(d Decision) error {
	var errs []error
	for _, p := range d.Problems {
		if p.About == "publication" || p.About == "table" || p.About == "standby" {
			errs = append(errs, p.Err)
		}
	}
	return errors.Join(errs...)
}
