package start

import (
	"context"
	"fmt"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/progress"
)

// A slot manager such as Patroni recreates slots, and drops those that it does not know. So the
// slot's continuity and an unfinished snapshot are also recorded outside of any slot.

func (c *Config) store() progress.Store {
	return progress.Store{Table: c.Progress, Relay: c.Slot}
}

// replaced reports that another program has recreated, advanced or read the slot. A relay that
// cannot store its limit confirms beyond it, and slot recovery decides for itself once it has a checkpoint.
func (j *judge) replaced() bool {
	at, last := pglogrepl.LSN(j.Slot.ConfirmedFlushLSN), j.memory.Position
	if j.cfg.Recover && j.record.Checkpointed || !j.record.Writable || j.History.SystemID == "" || j.sameServer(last) && at <= last.Confirmed {
		return false
	}
	if j.Slot.Active && j.Slot.ActivePID != j.Self || j.cfg.resends() {
		return false
	}
	return j.record.Exceeded(at, progress.HistoryOf(j.History))
}

func (j *judge) replacedSlot() error {
	remedy := j.sendAgain(repair.ReasonSlotLost, "replication slot %q is confirmed to %s, but no relay has read beyond %s: another program recreated, advanced or read the slot, "+
		"so events may be missing in Kafka", j.cfg.Slot, pglogrepl.LSN(j.Slot.ConfirmedFlushLSN), j.record.Limit)
	remedy.Then += ". Only if nothing is missing, as after pg_upgrade or a rollback to an older release, accept the slot with " +
		j.cfg.store().ForgetLimitSQL() + ";"
	return remedy
}

// resends reports the command of a manual recovery. It must send its rows even if a slot manager
// has created the slot meanwhile.
func (c *Config) resends() bool {
	return c.Snapshot == InitialOnly && c.CreateSlot && c.Selection.Where != ""
}

// forgetLimit accepts the slot that this process is about to create.
func (s *Session) forgetLimit(ctx context.Context) error {
	if !s.Facts.record.Writable || s.Facts.record.Limit == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	return s.cfg.store().ForgetLimit(ctx, s.sql)
}

const commentSnapshot = "; snapshot unfinished"

func (j *judge) unfinishedSnapshot() bool {
	return j.Marker != nil || j.record.SnapshotUnfinished || j.commentIs(j.cfg, commentSnapshot)
}

func (f *Facts) commentIs(cfg *Config, suffix string) bool {
	return f.Publication != nil && f.Publication.Comment == commentSlot+cfg.Slot+suffix
}

// recordSnapshot uses the progress table, or else the publication's comment if that is the relay's.
func (s *Session) recordSnapshot(ctx context.Context, f *Facts) error {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	switch p := f.Publication; {
	case f.record.Writable:
		f.record.SnapshotUnfinished = true
		if err := s.cfg.store().BeginSnapshot(ctx, s.sql); err != nil {
			return err
		}
		return s.acceptSlot(ctx, f)
	case p.Owned && !f.Standby && (p.Comment == "" || f.commentIs(s.cfg, "")):
		p.Comment = commentSlot + s.cfg.Slot + commentSnapshot
		return s.exec(ctx, "record the snapshot in the publication's comment", commentSQL(s.cfg.Publication, p.Comment))
	}
	return nil
}

// acceptSlot sets the limit of a slot that begins with this snapshot. The first stream would be too
// late for that: nothing confirms the slot until then, so it may well be invalidated and replaced.
func (s *Session) acceptSlot(ctx context.Context, f *Facts) error {
	created := f.Marker != nil && f.record.Limit == 0
	if !created && !s.cfg.resends() {
		return nil
	}
	joins := f.Slot
	if created && s.exported != "" { // a slot manager may have created the slot before the marker was copied
		joins = f.Marker
	}
	return s.cfg.store().AcceptSlot(ctx, s.sql, pglogrepl.LSN(joins.ConfirmedFlushLSN), progress.HistoryOf(f.History))
}

func (s *Session) clearSnapshotRecord(ctx context.Context, conn *pgx.Conn) error {
	if s.Facts.commentIs(s.cfg, commentSnapshot) {
		if _, err := conn.Exec(ctx, commentSQL(s.cfg.Publication, commentSlot+s.cfg.Slot)); err != nil {
			return fmt.Errorf("update the comment of publication %q: %w", s.cfg.Publication, err)
		}
	}
	if !s.Facts.record.SnapshotUnfinished {
		return nil
	}
	return s.cfg.store().EndSnapshot(ctx, conn)
}
