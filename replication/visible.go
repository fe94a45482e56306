package replication

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/internal/postgres/visibility"
)

// The stream passes a transaction on only once a snapshot of the server shows it as ended. One
// snapshot covers every transaction that was visible by then, so a backlog needs one query.

const (
	// The interval between checks of one transaction is half of the time that it has waited, within these bounds.
	minCheckInterval = 500 * time.Microsecond
	maxCheckInterval = 100 * time.Millisecond
	// quickCheckTime is how long a wait goes on without reading synchronous_standby_names again.
	quickCheckTime = 20 * time.Millisecond
	// ownStandbyWait is how long after its commit a transaction is held if the relay may itself be
	// the standby that it waits for. A real standby that can release it usually responds sooner.
	ownStandbyWait = 100 * time.Millisecond
	// checkRetryInterval separates the attempts of a check that fails.
	checkRetryInterval = time.Second
	// snapshotLifetime keeps transaction ids from wrapping around while a snapshot is in use.
	snapshotLifetime = time.Minute
	// holdLinger keeps up the report of a hold between the transactions that a slow standby releases.
	holdLinger = time.Second
)

const serverSnapshotSQL = `SELECT ` + serverStateSQL + `, pg_catalog.pg_current_snapshot()`

var (
	errStoppedWhileHolding = errors.New("the stream was stopped while a transaction was not visible, and cannot continue")
	errOwnStandby          = errors.New("synchronous_standby_names includes the relay, so a commit may be waiting for its own event; " +
		"list only real standbys")
)

// gate is the state of the visibility check.
type gate struct {
	function  uint32 // the oid of pg_current_snapshot
	begin     []byte // a Begin message that the decoder has not seen yet
	abandoned bool   // Run was stopped while it held a message

	snapshot  visibility.Snapshot
	checkedAt time.Time
	err       error     // of the check at that time
	heldAt    time.Time // when a hold was last reported; zero once that report has ended
	unchecked bool      // that is reported
}

// admit passes on the pending Begin message, given the kind of the message that follows it. An
// empty transaction needs no check, and PostgreSQL 14 sends one for every commit in the database.
func (s *Stream) admit(ctx, stop context.Context, next byte, h Handler) error {
	if len(s.gate.begin) == 0 {
		return nil
	}
	if t := readBegin(s.gate.begin); next != 'C' && !s.gate.snapshot.Ended(t.XID) {
		if err := s.awaitVisible(ctx, stop, t, h); err != nil {
			return err
		}
	}
	return s.openEmpty(h)
}

// openEmpty passes on a pending Begin message without a check. That is also for an error in place
// of the first change, whose text names the open transaction.
func (s *Stream) openEmpty(h Handler) error {
	begin := s.gate.begin
	if len(begin) == 0 {
		return nil
	}
	s.gate.begin = begin[:0]
	return s.decode(begin, h)
}

func (s *Stream) awaitVisible(ctx, stop context.Context, t Transaction, h Handler) error {
	h.Flush()
	committed, began := time.UnixMicro(int64(t.Time)+postgresEpoch), time.Now()
	for {
		err := s.takeSnapshot(ctx, time.Since(began) < quickCheckTime)
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if s.gate.snapshot.Ended(t.XID) {
			return nil
		}
		waited := time.Since(began)
		age, standbys := max(waited, s.server.clock.since(committed)), s.server.standbys
		switch own := standbys.Include(s.application); {
		case err != nil && (standbys == "" || own):
			s.reportUnchecked(err)
			return nil
		case own && age >= ownStandbyWait:
			s.reportUnchecked(errOwnStandby)
			return nil
		case stop.Err() != nil:
			s.gate.abandoned = true
			return errStoppedWhileHolding
		case err != nil:
			s.reportHold(committed, fmt.Errorf("cannot check whether transaction %d is still waiting for a synchronous standby "+
				"(synchronous_standby_names = '%s'): %w", t.XID, standbys, err))
		case age >= visibility.StallLimit:
			commit := fmt.Sprintf("the commit of transaction %d", t.XID)
			s.reportHold(committed, &visibility.Stall{Commit: commit, Waited: age, Standbys: standbys})
		}
		s.wire.sleep(min(max(waited/2, minCheckInterval), maxCheckInterval))
		if err := s.tickWhilePaused(ctx, h); err != nil {
			return err
		}
	}
}

// takeSnapshot replaces the snapshot.
func (s *Stream) takeSnapshot(ctx context.Context, quick bool) error {
	g := &s.gate
	if g.err != nil && time.Since(g.checkedAt) < checkRetryInterval {
		return g.err
	}
	text, err := s.readSnapshot(ctx, quick)
	if err == nil {
		err = g.snapshot.Parse(text)
	}
	g.checkedAt, g.err = time.Now(), err
	if err == nil && g.unchecked && !s.server.standbys.Include(s.application) {
		s.reportUnchecked(nil)
	}
	return err
}

// readSnapshot returns the text of a snapshot. A quick check saves the server some work, but is possible only
// on a connection that has its own backend, on a server that is known to be the stream's.
func (s *Stream) readSnapshot(ctx context.Context, quick bool) ([]byte, error) {
	if quick && s.sql != nil && s.sql == s.sameServer && pgsession.Direct(s.sql.PgConn()) {
		if text, err := s.call(ctx, s.gate.function); err == nil {
			return text, nil
		}
	}
	row, err := s.queryServer(ctx, serverSnapshotSQL)
	if err != nil {
		return nil, err
	}
	return row[0], nil
}

func (s *Stream) reportHold(committed time.Time, reason error) {
	s.gate.heldAt = time.Now()
	s.observer.Holding(committed, reason)
}

func (s *Stream) reportUnchecked(reason error) {
	s.gate.unchecked = reason != nil
	s.observer.Unchecked(reason)
}

// tickGate ends what is outdated. During a hold, the Begin message is still pending.
func (s *Stream) tickGate() {
	g := &s.gate
	if g.err != nil || time.Since(g.checkedAt) >= snapshotLifetime {
		g.snapshot = visibility.Snapshot{}
	}
	if !g.heldAt.IsZero() && len(g.begin) == 0 && time.Since(g.heldAt) >= holdLinger {
		g.heldAt = time.Time{}
		s.observer.Holding(time.Time{}, nil)
	}
}
