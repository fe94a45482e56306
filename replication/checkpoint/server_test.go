package checkpoint

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/internal/progress/cursor"
)

// server is a model of PostgreSQL with some outboxes, their progress rows and a slot. It implements database.
type server struct {
	random *rand.Rand
	// between runs before each statement, so that the application and the stream race with a step.
	between func()
	// rejects is the share of transactions and queries that fail, as if they met a lock.
	rejects float64
	// disconnects makes those failures lose the connection instead.
	disconnects, closed bool
	lostConnections     int

	outboxes  map[uint32]*outbox
	open      []*transaction
	awaited   []*transaction // by the session's WriterWait
	wal       []*transaction // in commit order
	end       pglogrepl.LSN
	clock     uint64 // stands for transaction ids
	limit     pglogrepl.LSN
	confirmed pglogrepl.LSN
}

type outbox struct {
	sequence int64
	events   map[int64]*event // of open and committed transactions
	resetAt  uint64           // when the table was last emptied and its sequence restarted
	stored   progress.Row
}

type event struct {
	table    uint32
	position int64
	of       *transaction
	acked    bool
}

type transaction struct {
	events   []*event
	commit   pglogrepl.LSN // 0 until it is in the WAL, which precedes its visibility
	visible  bool
	bypasses bool // the stream does not carry it
}

// positions returns those of the visible rows in a set, in ascending order.
func (o *outbox) positions(in ...cursor.Range) (found []int64) {
	for _, r := range in {
		for position := r.Lo; position <= min(r.Hi, o.sequence); position++ {
			if e := o.events[position]; e != nil && e.of.visible {
				found = append(found, position)
			}
		}
	}
	return found
}

// renumbered reports whether a cursor belongs to the numbering before the last reset.
func (o *outbox) renumbered(c *cursor.Cursor, verified cursor.Horizon) bool {
	return c.Done > 0 && verified.Next < o.resetAt
}

func (s *server) of(t *cursor.Table) *outbox {
	s.between()
	return s.outboxes[t.Origin.Table]
}

func (s *server) reject() error {
	if s.random.Float64() < s.rejects {
		s.closed = s.disconnects
		return &pgconn.PgError{Code: "55P03"}
	}
	return nil
}

func (s *server) transact(ctx context.Context, _ time.Duration, do func(context.Context) error) error {
	if err := s.reject(); err != nil {
		return err
	}
	return do(ctx)
}

func (s *server) reconnect(context.Context) error {
	s.between()
	if s.closed {
		s.closed = false
		s.lostConnections++
	}
	return nil
}

func (s *server) broken() bool                                  { return s.closed }
func (s *server) dropped(context.Context, uint32) (bool, error) { return false, nil }

func (s *server) currentLSN(context.Context) (pglogrepl.LSN, error) { return s.end, nil }

func (s *server) currentXID(context.Context) (uint64, error) {
	s.clock++
	return s.clock, nil
}

func (s *server) readSequences(_ context.Context, sequences []uint32) (values []int64, _ error) {
	s.between()
	for _, oid := range sequences {
		values = append(values, s.outboxes[oid].sequence)
	}
	return values, nil
}

func (s *server) writersEnded(_ context.Context, wait *cursor.WriterWait, tables []uint32) (bool, error) {
	s.between()
	if err := s.reject(); err != nil {
		return false, err
	}
	s.awaited = slices.DeleteFunc(slices.Clone(s.open), func(tx *transaction) bool {
		writes := slices.ContainsFunc(tx.events, func(e *event) bool { return slices.Contains(tables, e.table) })
		return !writes || wait.Started && !slices.Contains(s.awaited, tx)
	})
	wait.Started = true
	return len(s.awaited) == 0, nil
}

func (s *server) store(_ context.Context, u update) (progress.Raised, error) {
	s.between()
	if err := s.reject(); err != nil {
		return progress.Raised{}, err
	}
	for _, doubt := range u.doubts {
		return progress.Raised{}, fmt.Errorf("a needless doubt: %s", doubt)
	}
	for _, w := range u.checkpoints {
		row := &s.outboxes[w.Record.State.Origin.Table].stored
		row.Cursor, row.State, row.Fresh, row.Start = w.Record.Cursor.Clone(), w.Record.State, false, new(int64)
	}
	s.limit = max(s.limit, u.acked)
	raised := progress.Raised{Limit: s.limit, Barrier: s.end + 1}
	s.end += 2
	s.between()
	return raised, nil
}

func (s *server) describe(_ context.Context, table uint32) (*cursor.Table, error) {
	return &cursor.Table{Origin: cursor.Origin{System: "model", Table: table}, SequenceOID: table}, nil
}

func (s *server) check(_ context.Context, t *table) (*cursor.Observation, *cursor.Reset, error) {
	if err := s.reject(); err != nil {
		return nil, nil, err
	}
	o := s.of(t.numbered)
	s.clock++
	seen := &cursor.Observation{Last: o.sequence, Ceiling: o.sequence, Now: cursor.Horizon{Oldest: s.clock, Next: s.clock}}
	if rows := o.positions(cursor.Range{Lo: t.cursor.Vacated() + 1, Hi: o.sequence}); len(rows) > 0 {
		seen.Lowest = rows[0]
	}
	verified := t.state.Verified
	if t.found != nil {
		verified = t.found.State.Verified
	}
	if o.renumbered(&t.cursor, verified) {
		return seen, &cursor.Reset{}, nil
	}
	seen.Rows = []cursor.ObservedRow{{IsAnchor: true}} // nothing deletes single rows
	return seen, nil, nil
}

func (s *server) activity(context.Context, *cursor.Table) (cursor.Activity, error) {
	return cursor.Activity{}, nil
}

func (s *server) lowestRow(_ context.Context, t *cursor.Table, among cursor.Ranges) (int64, error) {
	if err := s.reject(); err != nil {
		return 0, err
	}
	if rows := s.of(t).positions(among...); len(rows) > 0 {
		return rows[0], nil
	}
	return 0, nil
}

func (s *server) searchDown(ctx context.Context, t *cursor.Table, among cursor.Ranges) (int64, cursor.Ranges, error) {
	found, err := s.lowestRow(ctx, t, among)
	if found == 0 {
		among = nil
	}
	return found, among, err
}

func (s *server) searchUp(_ context.Context, t *cursor.Table, in cursor.Range) (int64, bool, error) {
	if rows := s.of(t).positions(in); len(rows) > 0 {
		return rows[0] - 1, true, nil
	}
	return in.Hi, true, nil
}

func (s *server) unused(_ context.Context, t *cursor.Table, in cursor.Range) (unused cursor.Ranges, _ error) {
	if err := s.reject(); err != nil {
		return nil, err
	}
	unused.Add(in)
	for _, position := range s.of(t).positions(in) {
		unused.Remove(position)
	}
	return unused, nil
}

func (s *server) findSkipped(ctx context.Context, t *cursor.Table, last int64) (cursor.Ranges, error) {
	return s.unused(ctx, t, cursor.Range{Lo: 1, Hi: last})
}

func (s *server) findAnchor(_ context.Context, t *cursor.Table, in cursor.Range) (*cursor.Anchor, error) {
	if rows := s.of(t).positions(in); len(rows) > 0 {
		return &cursor.Anchor{Position: rows[len(rows)-1], Rows: 1}, nil
	}
	return nil, nil
}

func (s *server) countRows(context.Context, *cursor.Table, int64, cursor.Ranges) (int64, error) {
	return 0, nil
}
