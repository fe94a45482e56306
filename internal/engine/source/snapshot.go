package source

import (
	"context"
	"errors"
	"time"

	"github.com/jackc/pglogrepl"

	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/replication"
	"github.com/outbox-relay/outbox-relay/replication/start"
	"github.com/outbox-relay/outbox-relay/schema"
)

// Rows are rows of the outbox tables as of one moment, such as a start.Snapshot.
type Rows interface {
	LSN() pglogrepl.LSN
	// Run passes the rows to h as inserts.
	Run(ctx context.Context, h replication.Handler) error
}

// Snapshot is the Source that reads the existing rows of the outbox tables.
type Snapshot struct {
	snapshot Rows
	session  *start.Session       // nil unless the snapshot precedes a stream
	lock     *pgsession.Heartbeat // keeps other relays away; nil for a replay
	settings Settings
	report   *reporter
	progress progressMeter
	rows     uint64
	recorded bool // PostgreSQL has stored that the snapshot is complete
	complete bool

	joining   *joiningSnapshots // nil unless it can be postponed
	stopWatch func()            // of joining; nil before Run
}

// Replay returns a Source for a snapshot that the caller owns. It stores no progress.
// expected is the number of rows, or 0 if that is unknown.
func (m *Manager) Replay(snapshot Rows, expected int64) *Snapshot {
	return m.newSnapshot(snapshot, expected, nil)
}

func (m *Manager) newSnapshot(snapshot Rows, expected int64, session *start.Session) *Snapshot {
	s := &Snapshot{snapshot: snapshot, session: session, settings: m.effective, report: m.report, progress: progressMeter{log: m.cfg.Log, board: m.board}}
	if session != nil {
		s.lock = pgsession.GuardOf(session.Snapshot.Conn().PgConn())
		if session.Snapshot.IsPostponable() {
			s.joining = &m.joining
		}
		s.publishActivity()
		// Not for a replay: its command has said how the rows are sorted.
		session.Snapshot.OnUnordered = func(table *schema.Relation, watch *progress.OrderWatch) {
			watch.Warn(new(m.report.log.With().Stringer("table", table).Logger()))
		}
	}
	s.progress.start(Progress{Since: time.Now(), ExpectedRows: expected})
	return s
}

func (s *Snapshot) publishActivity() {
	activity := snapshotActivity(s.report.snapshotMode)
	if !s.session.Snapshot.IsWhole() {
		activity = joiningActivity()
	}
	s.report.board.update(func(v *view) { v.activities.snapshot = activity })
}

// Info implements Source.
func (s *Snapshot) Info() Info { return Info{Kind: KindSnapshot, Start: uint64(s.snapshot.LSN())} }

var errSnapshotStopped = errors.New("stopped during a snapshot")

// Run implements Source.
func (s *Snapshot) Run(ctx, stop context.Context, c Consumer) error {
	if s.lock != nil {
		s.lock.OnLoss(c.Abort) // also while the session drains
	}
	if s.joining != nil {
		s.stopWatch = s.joining.watch(ctx, c) // the same
	}
	reading, endReading := context.WithCancelCause(ctx)
	defer endReading(nil)
	defer context.AfterFunc(stop, func() { endReading(errSnapshotStopped) })()
	err := s.snapshot.Run(reading, snapshotHandler{Handler: c.Handler, snapshot: s})
	s.complete = err == nil
	if errors.Is(err, errSnapshotStopped) {
		return nil
	}
	return err
}

// Complete reports whether Run has read every row.
func (s *Snapshot) Complete() bool { return s.complete }

// snapshotHandler counts rows, and marks them as having no commit time.
type snapshotHandler struct {
	replication.Handler
	snapshot *Snapshot
}

func (h snapshotHandler) Begin(b replication.Begin) error {
	b.CommitTime = time.Time{}
	return h.Handler.Begin(b)
}

func (h snapshotHandler) Insert(rel *schema.Relation, values []schema.Datum) error {
	err := h.Handler.Insert(rel, values)
	if err == nil {
		h.snapshot.countRow()
	}
	return err
}

// progressRows is the number of rows between two progress updates.
const progressRows = 1024

const snapshotProgressMessage = "snapshot in progress"

func (s *Snapshot) countRow() {
	s.report.observer.SnapshotRowRead()
	s.rows++
	if s.rows%progressRows != 0 {
		return
	}
	now := time.Now()
	s.progress.update(now, s.rows, fraction(s.rows, uint64(s.progress.ExpectedRows)))
	s.progress.logIfDue(now, snapshotProgressMessage)
}

// Describe implements Source. A snapshot's relations are already complete.
func (s *Snapshot) Describe(context.Context, *schema.Relation) error { return nil }

// Wait implements Source.
func (s *Snapshot) Wait(ctx context.Context, ready <-chan struct{}, _ replication.Handler) error {
	select {
	case <-ready:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// Delivered implements Source.
func (s *Snapshot) Delivered(*schema.Relation, []schema.Datum, pglogrepl.LSN) (bool, error) {
	return false, nil
}

// MaySend implements Source.
func (s *Snapshot) MaySend() bool { return s.lock == nil || s.lock.Held() }

// Progressed implements Source. An interrupted snapshot starts over.
func (s *Snapshot) Progressed() bool { return s.complete }

// finishSnapshotTimeout bounds the recording of a complete snapshot.
const finishSnapshotTimeout = 15 * time.Second

// Finish implements Source.
func (s *Snapshot) Finish(ctx context.Context) error {
	message := "snapshot complete, all rows are acknowledged"
	switch {
	case !s.complete:
		message = "snapshot interrupted; all rows read so far are acknowledged, and the next run starts over"
	case s.session == nil:
		return nil // the caller reports the result, which includes dead letters
	default:
		ctx, cancel := context.WithTimeout(ctx, finishSnapshotTimeout)
		defer cancel()
		// The first checkpoint would store them too, but after a crash before it, nobody would read these rows again.
		if err := progress.StoreDeadLetters(ctx, s.settings.Polling, s.settings.DeadLetters); err != nil {
			return err
		}
		if err := s.session.FinishSnapshot(ctx); err != nil {
			return err
		}
		s.recorded = true
		s.report.board.update(func(v *view) { v.activities.snapshot = nil })
	}
	now := time.Now()
	s.progress.update(now, s.rows, 1)
	s.progress.logNow(now, message)
	return nil
}

// Salvage implements Source. A partial snapshot has no position to store.
func (s *Snapshot) Salvage(context.Context, bool) error { return nil }

// Close implements Source.
func (s *Snapshot) Close() {
	if s.stopWatch != nil {
		if s.stopWatch(); s.recorded {
			s.joining.completed()
		}
	}
	s.progress.clear()
	if s.session != nil {
		s.session.Close()
	}
}
