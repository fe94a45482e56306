package checkpoint

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/internal/postgres/slotguard"
	"github.com/outbox-relay/outbox-relay/internal/postgres/visibility"
	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/internal/progress/cursor"
	"github.com/outbox-relay/outbox-relay/internal/progress/pinnedsql"
	"github.com/outbox-relay/outbox-relay/replication"
	"github.com/outbox-relay/outbox-relay/schema"
)

// A recovery gives up the events that wait in a readable slot: it advances the slot past them, or the next stream filters
// them out. Polling sends them from the table instead, which loses each one whose row was deleted. The table cannot tell
// such a row from a rollback, so only the slot can show that there is none.

const uncheckedMessage = "cannot check the replication slot for events whose rows were deleted"

// uncheckedWarning is for a recovery that starts all the same.
const uncheckedWarning = uncheckedMessage + "; slot recovery does not send such events"

// warn says, before a recovery starts, that it may lose events.
func (c *config) warn(message string, cause error) {
	if c.forecast != nil {
		c.forecast.Warnings = append(c.forecast.Warnings, fmt.Errorf("%s: %w", message, cause))
		return
	}
	c.Log.Warn().Err(cause).Msg(message)
}

// checkDeleted returns an error of class Human if the slot holds an unsent event whose row is gone.
//
// If the server rejects the check, as for a slot that it cannot decode, the recovery is the only way to deliver
// anything. It then starts with a warning. A check that was only interrupted fails, so that it is retried.
func (c *config) checkDeleted(ctx context.Context, conn *pgx.Conn, publication string, rows []progress.Row, cause progress.RecoveryCause) error {
	err := c.checkWaiting(ctx, conn, publication, rows, cause)
	if pgsession.IsRejected(err) {
		c.warn(uncheckedWarning, err)
		return nil
	}
	return err
}

// searchSlot is checkDeleted for a relay. The search takes as long as decoding the backlog, so it is reported.
func (s *Session) searchSlot(ctx context.Context, rows []progress.Row, cause progress.RecoveryCause) error {
	if s.cfg.SlotPublication == "" || !anyCheckpoint(rows) {
		return nil
	}
	if report := s.stream.OnSearch; report != nil {
		report(true)
		defer report(false)
	}
	started := time.Now()
	s.cfg.Log.Info().Str("cause", string(cause)).Msg("searching the replication slot for events whose rows were deleted, before a slot recovery")
	err := s.cfg.checkDeleted(ctx, s.link.conn, s.cfg.SlotPublication, rows, cause)
	switch {
	case err == nil:
		s.cfg.Log.Info().Stringer("took", time.Since(started).Round(time.Millisecond)).Msg("the search of the replication slot has ended")
	case pgsession.IsQueryError(err):
		return fmt.Errorf("the search for deleted rows was interrupted, and will start again; if a job or a pooler ends long queries, "+
			"exempt the relay's role until the recovery has started: %w", err)
	}
	return err
}

// checkWaiting compares the slot's unsent events with the tables. If the server rejects a part of the search, the events
// before that part still count, because a stream could deliver them.
func (c *config) checkWaiting(ctx context.Context, conn *pgx.Conn, publication string, rows []progress.Row, cause progress.RecoveryCause) error {
	waiting, searchErr := c.readWaiting(ctx, conn, publication, rows)
	if searchErr != nil && (waiting == nil || !pgsession.IsRejected(searchErr)) {
		return searchErr
	}
	for i := range rows {
		if err := c.requireRows(ctx, conn, &rows[i], waiting.of(rows[i].OID), cause); err != nil {
			return err
		}
	}
	if waiting.oversized > 0 {
		c.warn(uncheckedWarning, fmt.Errorf("%d outbox rows are larger than %s; all other rows were checked", waiting.oversized, repair.Option("max.row.size")))
	}
	for oid, row := range waiting.filter.rows {
		if !row.Dropped || len(waiting.positions[oid]) == 0 {
			continue
		}
		reason := fmt.Sprintf("the slot holds %d unsent events of a dropped table", waiting.of(oid).Count())
		if cause == progress.RowsNotStreamed { // this recovery advances the slot; the others usually stream such events afterwards
			return c.store().Unrecoverable(row, cause, progress.Obstacle{Reason: reason})
		}
		c.warn("slot recovery loses the events of a dropped table if it must advance the slot", errors.New(reason))
	}
	return searchErr
}

// loadDropped adds the progress rows of dropped tables to a filter, under the OIDs that the slot knows.
func (c *config) loadDropped(ctx context.Context, conn *pgx.Conn, f *filter) error {
	all, err := c.store().Load(ctx, conn)
	for _, row := range all {
		if oid := row.State.Origin.Table; row.Dropped && f.rows[oid] == nil {
			f.rows[oid] = &row
		}
	}
	return err
}

// readWaiting collects the positions of the slot's unsent events.
func (c *config) readWaiting(ctx context.Context, conn *pgx.Conn, publication string, rows []progress.Row) (*waitingRows, error) {
	system, err := identifyCluster(ctx, conn)
	if err != nil {
		return nil, err
	}
	h := &waitingRows{filter: filter{column: c.Position}, system: system, positions: make(map[uint32][]cursor.Range)}
	h.filter.load(rows, "")
	var end pglogrepl.LSN
	err = pinnedsql.Pinned(ctx, conn, func(ctx context.Context) (err error) {
		if err := h.filter.loadPartitions(ctx, conn, c.Name); err != nil {
			return err
		}
		if err := c.loadDropped(ctx, conn, &h.filter); err != nil {
			return err
		}
		var snapshot string
		if err := conn.QueryRow(ctx, `SELECT pg_catalog.pg_current_snapshot()::text`).Scan(&snapshot); err != nil {
			return fmt.Errorf("query the current snapshot: %w", err)
		}
		end, err = dbstate.WALEnd(ctx, conn)
		return errors.Join(err, h.visible.Parse([]byte(snapshot)))
	})
	if err != nil {
		return nil, err
	}
	local := slices.DeleteFunc(slices.Clone(rows), func(r progress.Row) bool { return system.imported(&r) })
	if stored := storedUntil(local); stored <= end { // otherwise it is a position of another server
		h.sentUntil = stored
	}
	var decoder replication.Decoder
	return h, slotguard.Peek(ctx, conn, c.Name, publication, end, slotguard.Visitor{
		Message:   func(message []byte) error { return decoder.Decode(message, h) },
		Oversized: h.countOversized,
	})
}

// requireRows returns an error of class Human unless the table has a row at each position.
func (c *config) requireRows(ctx context.Context, conn *pgx.Conn, row *progress.Row, positions cursor.Ranges, cause progress.RecoveryCause) error {
	if len(positions) == 0 {
		return nil
	}
	// Polling could not read a locked table either, but the other tables must not wait for it.
	err := pinnedsql.OnTable(pinnedsql.WithLongTimeout(ctx), conn, func(ctx context.Context) error {
		if err := c.store().CheckRecoverable(ctx, conn, row, cause); err != nil { // its reason is the more specific one
			return err
		}
		t, err := cursor.Describe(ctx, conn, c.Position, row.OID)
		if err != nil {
			return err
		}
		unused, err := t.Unused(ctx, conn, cursor.Range{Lo: positions[0].Lo, Hi: positions.Max()})
		if deleted := unused.Intersect(positions).Count(); deleted > 0 {
			reason := fmt.Sprintf("the slot holds %d unsent events whose rows were deleted from %s", deleted, t.Name)
			return c.store().Unrecoverable(row, cause, progress.Obstacle{Reason: reason})
		}
		return err
	})
	if pgsession.IsLockTimeout(err) {
		c.warn("cannot check a locked table for deleted rows; slot recovery does not send their events", fmt.Errorf("table with OID %d: %w", row.OID, err))
		return nil
	}
	return err
}

// waitingRows is the replication.Handler that collects the positions of unsent events. A Decoder calls no other methods.
type waitingRows struct {
	replication.Handler
	filter filter
	system cluster
	// sentUntil excludes what a slot replays after a server crash. The pruner may have deleted those rows.
	sentUntil pglogrepl.LSN
	// visible excludes a commit that still waits for a standby. Its rows would look deleted.
	visible visibility.Snapshot
	counts  bool // the current transaction is not excluded
	// positions are in commit order. To keep them sorted would take quadratic time for the interleaved rows of concurrent batch jobs.
	positions map[uint32][]cursor.Range
	oversized int // events whose positions are unknown
}

// of returns the positions of a table's unsent events.
func (w *waitingRows) of(table uint32) (positions cursor.Ranges) {
	positions.Add(w.positions[table]...)
	return positions
}

// outbox returns the table whose progress row covers a relation of the slot, or 0.
func (w *waitingRows) outbox(relation uint32) uint32 {
	if w.filter.rows[relation] != nil {
		return relation
	}
	return w.filter.outboxOf[relation]
}

func (w *waitingRows) countOversized(relation uint32) {
	if w.counts && w.outbox(relation) != 0 {
		w.oversized++
	}
}

func (w *waitingRows) Begin(b replication.Begin) error {
	w.counts = b.CommitLSN >= w.sentUntil && w.visible.Ended(b.XID)
	return nil
}

func (w *waitingRows) Relation(rel *schema.Relation) (bool, error) {
	return w.outbox(rel.OID) != 0, nil
}

func (w *waitingRows) Insert(rel *schema.Relation, values []schema.Datum) error {
	position, numbered := w.filter.position(rel, values)
	table := w.outbox(rel.OID)
	if !w.counts || !numbered || position < 1 || w.system.delivered(w.filter.rows[table], position) {
		return nil
	}
	if ranges := w.positions[table]; len(ranges) > 0 && ranges[len(ranges)-1].Hi == position-1 {
		ranges[len(ranges)-1].Hi = position
	} else {
		w.positions[table] = append(ranges, cursor.Range{Lo: position, Hi: position})
	}
	return nil
}

func (*waitingRows) Update(*schema.Relation, []schema.Datum, bool, []schema.Datum) error { return nil }
func (*waitingRows) Other(*schema.Relation, replication.Op) error                        { return nil }
func (*waitingRows) Commit(replication.Commit) error                                     { return nil }
