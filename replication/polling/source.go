package polling

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/replication"
	"github.com/outbox-relay/outbox-relay/schema"
)

// Source reads the outbox tables for as long as it leads. Its methods must be called
// from one goroutine, but for Leads.
//
// The positions that it gives the Handler are numbers of its own, which rise by one
// with each row: the order in which rows become visible is not that of their columns.
// A row's own position names it, in the place of its transaction's.
type Source struct {
	cfg      Config
	report   Reporter
	conn     *pgx.Conn
	outboxes []*outbox
	journal  journal
	until    atomic.Pointer[time.Time] // when the lease ends
	heardAt  atomic.Pointer[time.Time] // when the server last answered

	leave leave

	batch     batch
	values    []schema.Datum
	tickedAt  time.Time
	checkedAt time.Time
}

// begin is the position before the first row of a session.
const begin = 1

// Open connects, checks the tables, and waits until this process leads. The caller
// must Close the Source.
func Open(ctx context.Context, cfg Config, report Reporter) (*Source, error) {
	s := &Source{cfg: cfg, report: report, journal: journal{first: begin + 1}, batch: batch{most: cmp.Or(cfg.Batch, 1000), size: cmp.Or(cfg.BatchSize, 2<<20)}}
	s.batch.limit = s.batch.most
	if err := s.open(ctx); err != nil {
		s.Close() //nolint:errcheck // the first error counts
		return nil, err
	}
	return s, nil
}

func (s *Source) open(ctx context.Context) (err error) {
	if s.conn, err = s.cfg.Dial(ctx); err != nil {
		return err
	}
	asking, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	tables, err := s.cfg.tablesOf(asking, s.conn)
	if err != nil {
		return err
	}
	for _, t := range tables {
		s.outboxes = append(s.outboxes, &outbox{table: *t})
	}
	if err := s.lead(ctx); err != nil {
		return err
	}
	s.fence()
	s.heard()
	return nil
}

// tables are the OIDs of those that are polled.
func (s *Source) tables() (oids []uint32) {
	for _, o := range s.outboxes {
		oids = append(oids, o.oid)
	}
	return oids
}

// Position returns where the Source begins, in its own numbers.
func (s *Source) Position() replication.Position {
	return replication.Position{SystemID: "polling", Confirmed: begin}
}

// Describe looks again at the types of a table that the Handler was given: PostgreSQL
// announces nowhere that an enum has a new value.
func (s *Source) Describe(ctx context.Context, rel *schema.Relation) error {
	ctx, cancel := asking(ctx)
	defer cancel()
	if err := replication.NewTypes(s.conn).Describe(ctx, rel); err != nil {
		return fmt.Errorf("look up the types of %s: %w", rel, err)
	}
	return nil
}

// LastReceived is when the server last answered. Any goroutine may ask.
func (s *Source) LastReceived() time.Time { return *s.heardAt.Load() }

func (s *Source) heard() {
	now := time.Now()
	s.heardAt.Store(&now)
}

// Run reads until stop is done or HandOver was heeded (nil), ctx is done (its cause),
// the lease or the connection is lost, or the Handler returns an error. After nil the
// Source still leads: see Wait and Finish.
func (s *Source) Run(ctx, stop context.Context, h replication.Handler) error {
	s.tickedAt = time.Now() // the Handler takes a tick for a sign that reading works
	return because(ctx, s.run(ctx, stop, h))
}

// because puts the reason why ctx is done in the place of an error that came of it.
func because(ctx context.Context, err error) error {
	if err != nil && ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

// asking bounds a question to the server. One that is under way when ctx is done gets a
// moment to be answered: broken off, it would cost the connection, over which the progress
// is still to be noted.
func asking(ctx context.Context) (context.Context, context.CancelFunc) {
	bounded, cancel := context.WithTimeout(context.WithoutCancel(ctx), askTimeout)
	unhook := context.AfterFunc(ctx, func() { time.AfterFunc(time.Second, cancel) })
	return bounded, func() {
		unhook()
		cancel()
	}
}

func (s *Source) run(ctx, stop context.Context, h replication.Handler) error {
	for idle := firstPause; ; {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if stop.Err() != nil {
			h.Flush()
			return nil
		}
		if err := s.tick(ctx, h); err != nil {
			return err
		}
		if err := s.recheck(ctx, stop, h); errors.Is(err, errStopped) {
			continue
		} else if err != nil {
			return err
		}
		last, err := s.mayLeave(ctx)
		if err != nil {
			return err
		}
		s.leave.more = false
		found, err := s.poll(ctx, h)
		if err != nil {
			return err
		}
		if last && !s.leave.more {
			s.leave.left = true
			return nil
		}
		if found {
			idle = firstPause
			continue
		}
		h.Flush()
		if err := wait(ctx, stop, idle); err != nil {
			return err
		}
		idle = min(idle*5/4, s.cfg.Pause)
	}
}

// wait pauses until stop is done at the latest, and returns why ctx is, if it is.
func wait(ctx, stop context.Context, d time.Duration) error {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-ctx.Done():
	case <-stop.Done():
	case <-timer.C:
	}
	return context.Cause(ctx)
}

// tick counts what was acknowledged, keeps the lease, and lets the Handler do what it
// does in time.
func (s *Source) tick(ctx context.Context, h replication.Handler) error {
	s.journal.settle(uint64(h.Confirmed()))
	if err := s.keep(ctx); err != nil {
		return err
	}
	if time.Since(s.tickedAt) < tickEvery {
		return nil
	}
	s.tickedAt = time.Now()
	return h.Tick()
}

// poll reads once from each table, and reports whether there were rows.
func (s *Source) poll(ctx context.Context, h replication.Handler) (found bool, err error) {
	for _, o := range s.outboxes {
		if !o.wanted {
			continue
		}
		some, err := s.pollOne(ctx, o, h)
		if err != nil {
			return false, err
		}
		found = found || some
	}
	s.heard()
	return found, nil
}

func (s *Source) pollOne(ctx context.Context, o *outbox, h replication.Handler) (found bool, err error) {
	asking, cancel := asking(ctx)
	defer cancel()
	if len(o.read.gaps) == 0 {
		o.closing = closing{}
		if ready, err := o.ready(asking, s.conn); err != nil || !ready {
			return false, err
		}
	} else if time.Since(o.askedAt) >= gapEvery {
		o.askedAt = time.Now()
		if err := o.closing.ask(asking, s.conn, o.oid, o.read.done); err != nil {
			return false, err
		}
	}
	if err := o.fetch(asking, s, &s.batch); err != nil {
		return false, err
	}
	s.fence()
	if s.batch.restarted {
		s.checkedAt = time.Time{} // which finds out what it means
		return true, nil
	}
	return s.batch.rows() > 0, s.hand(o, h)
}

// hand gives the rows of the batch on, each as a transaction of its own, and closes
// the gaps that it has proven empty.
func (s *Source) hand(o *outbox, h replication.Handler) error {
	now, last := time.Now(), int64(0)
	err := s.batch.each(s.values, func(values []schema.Datum) (err error) {
		s.values = values
		if last, err = parse(values[o.at]); err != nil {
			return fmt.Errorf("read new rows of %s: column %s: %w", o.rel, o.rel.Columns[o.at].Name, err)
		}
		return s.insert(o, pglogrepl.LSN(last), pglogrepl.LSN(s.journal.add(entry{of: o, at: last})), now, h)
	})
	if err != nil {
		return err
	}
	if s.batch.rows() > 0 {
		o.lost = o.read.lost
	}
	proven := o.closing.proven
	if s.batch.full() { // it says nothing about what comes after its last row
		s.leave.more = true
		proven = min(proven, last)
	}
	if len(o.read.gaps) > 0 && o.read.gaps[0].lo <= proven {
		err = s.note(entry{of: o, at: proven, kind: dropped}, h)
	}
	h.Flush()
	return err
}

// insert hands s.values on, as a transaction with this name and end.
func (s *Source) insert(o *outbox, name, end pglogrepl.LSN, now time.Time, h replication.Handler) error {
	if err := h.Begin(replication.Begin{CommitLSN: name, CommitTime: now}); err != nil {
		return err
	}
	if err := h.Insert(o.rel, s.values); err != nil {
		return err
	}
	return h.Commit(replication.Commit{CommitLSN: name, EndLSN: end})
}

// note takes a step of progress that has no row.
func (s *Source) note(e entry, h replication.Handler) error {
	return h.Keepalive(pglogrepl.LSN(s.journal.add(e)))
}

// parse reads a position, without the garbage that strconv would make of the row.
func parse(d schema.Datum) (n int64, err error) {
	for _, c := range d.Bytes {
		if c < '0' || c > '9' || n > (1<<63-1-9)/10 {
			return 0, fmt.Errorf("%q is no position", d.Bytes)
		}
		n = 10*n + int64(c-'0')
	}
	return n, nil
}

// Wait blocks until room is readable (nil) or ctx is done (its cause), while the lease
// is kept. A Handler waits with it for the stages behind it.
func (s *Source) Wait(ctx context.Context, room <-chan struct{}, h replication.Handler) error {
	ticker := time.NewTicker(tickEvery)
	defer ticker.Stop()
	for {
		select {
		case <-room:
			return nil
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-ticker.C:
			if err := s.tick(ctx, h); err != nil {
				return because(ctx, err)
			}
			s.heard() // nobody reads, so silence says nothing
		}
	}
}

// Finish notes what is acknowledged for the last time, and gives the lease back, so
// that the next relay need not wait for its end; or the turn, if this was asked for.
func (s *Source) Finish(ctx context.Context, h replication.Handler) error {
	s.journal.settle(uint64(h.Confirmed()))
	var records []record
	for _, o := range s.outboxes {
		records = append(records, o.record())
	}
	to := Polls
	if s.leave.left {
		to = Streams
	}
	return s.cfg.leave(ctx, s.conn, to, records)
}

// Done is how far each table was acknowledged when its progress was last counted.
func (s *Source) Done() (tables []string) {
	for _, o := range s.outboxes {
		tables = append(tables, fmt.Sprintf("%s %d", o, o.acked.done))
	}
	return tables
}

// Close closes the connection. What was not given back by Finish stays leased.
func (s *Source) Close() error {
	if err := replication.CloseSQL(s.conn); err != nil {
		return fmt.Errorf("close the connection to PostgreSQL: %w", err)
	}
	return nil
}
