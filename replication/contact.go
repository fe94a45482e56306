package replication

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"
)

// A server that sends nothing is dead, or unreachable, or busy: it decodes a large transaction of
// other tables, for example. Reconnecting to a busy one makes it start over, perhaps forever. And a
// reader under backpressure receives nothing in any case. A probe over the SQL connection tells
// these apart.

const (
	// silenceLimit is how long an idle walsender may be silent. It responds to a status update at once.
	silenceLimit = 10 * time.Second
	// unreachableLimits is the multiple of that limit after which the stream ends if probes fail too.
	unreachableLimits = 3
	// refreshInterval is the longest time between probes. It keeps the serverState current.
	refreshInterval = 10 * time.Second
)

// contact is the state of the probes.
type contact struct {
	probeSQL string
	probedAt time.Time
	paused   bool // the reader has waited for something else than the server since then
	dead     bool // unless a message arrives before the next tick
}

// probeSQL selects who holds the slot, and whether the walsender is busy; NULL if it is gone. A role
// sees its own processes without any privilege. A walsender's main loop has the wait event type
// Activity, and waiting for WAL or for room to write has Client.
func probeSQL(slot string, pid int32) string {
	return fmt.Sprintf(`SELECT %s, (SELECT active_pid FROM pg_catalog.pg_replication_slots WHERE slot_name = %s),
		(SELECT coalesce(wait_event_type, '') NOT IN ('Client', 'Activity') FROM pg_catalog.pg_stat_activity WHERE pid = %d)`,
		serverStateSQL, Literal(slot), pid)
}

// checkContact keeps the lease current. It returns ErrServerSilent once the session is lost. A
// verdict takes effect at the next call, so that a message that has arrived meanwhile is read first.
func (s *Stream) checkContact(ctx context.Context) error {
	now := time.Now()
	s.lease.settle(now, s.contact.paused)
	silent := now.Sub(s.wire.lastData())
	overdue := silent >= s.cfg.Silence
	s.contact.dead = s.contact.dead && overdue
	switch {
	case s.lease.revoked:
		return fmt.Errorf("read from slot %q: PostgreSQL has ended the session: %w", s.slot, ErrServerSilent)
	case s.contact.dead:
		return fmt.Errorf("read from slot %q: no data from PostgreSQL for %s: %w", s.slot, silent.Round(time.Second), ErrServerSilent)
	}
	interval := refreshInterval
	if overdue || s.lease.stale(now) || silent >= s.cfg.Silence/2 {
		interval = s.interval
	}
	if now.Sub(s.contact.probedAt) >= interval {
		s.observer.Leased(s.lease.until) // the probe may block
		s.contact.dead = !s.probe(ctx, silent) && overdue
		s.contact.probedAt, s.contact.paused = time.Now(), false
	}
	s.observer.Leased(s.lease.until)
	return nil
}

// probe renews or revokes the lease, and reports whether there is an explanation for the silence.
func (s *Stream) probe(ctx context.Context, silent time.Duration) (explained bool) {
	row, err := s.queryServer(ctx, s.contact.probeSQL)
	if err != nil {
		s.probeFailed()
		return !errors.Is(err, errOtherServer) && silent < unreachableLimits*s.cfg.Silence
	}
	holder, busy, began := row[0], row[1], s.server.clock.local
	// A walsender without the slot has failed, and its error follows the messages that are not read yet.
	if busy == nil || holder != nil && string(holder) != strconv.Itoa(int(s.pid)) {
		s.lease.revoke()
		return false
	}
	if s.contact.paused {
		s.wire.touch(time.Now())
	}
	explained = s.contact.paused || string(busy) == "t"
	if explained && s.lease.stale(began) {
		s.lease.probed(began, s.feedback.acknowledged())
	}
	return explained
}

// probeFailed lets a rejected connection stand in for the probe of a paused reader, which would otherwise stop
// sending and so never resume. It shows that the network works, but not that the walsender still has the slot.
func (s *Stream) probeFailed() {
	switch at := s.redial.rejectedAt; {
	case !s.contact.paused || at.IsZero():
		s.lease.interrupted = true
	case at.After(s.wire.lastData()):
		s.wire.touch(at)
		s.lease.probed(at, s.feedback.acknowledged())
	case time.Since(s.redial.failedAt) > redialInterval+s.interval+redialWait: // until then, the next attempt is not late
		s.lease.interrupted = true
	}
}

// lost revokes the lease at once, and returns the error that has ended the session.
func (s *Stream) lost(err error) error {
	s.lease.revoke()
	s.observer.Leased(s.lease.until)
	return err
}

// tickWhilePaused is for a reader that waits for something else than the server. It goes by the
// time of the last tick, because a series of short waits must keep the lease too.
func (s *Stream) tickWhilePaused(ctx context.Context, h Handler) error {
	s.contact.paused = true
	if time.Since(s.tickedAt) < tickEvery/2 {
		return nil
	}
	return s.tick(ctx, h)
}
