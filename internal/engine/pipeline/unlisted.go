package pipeline

import (
	"errors"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/schema"
)

// UnlistedMode is table.unnamed.handling.mode. The zero value means UnlistedPause.
type UnlistedMode string

// The ways to handle a row of a published table that looks like an outbox but is not listed.
const (
	UnlistedPause UnlistedMode = "pause" // pause if the publication names the table, otherwise ignore the row
	UnlistedAuto  UnlistedMode = "auto"  // like UnlistedPause, but stop the relay instead of pausing
	UnlistedFail  UnlistedMode = "fail"  // stop the relay
	UnlistedWarn  UnlistedMode = "warn"  // ignore the row, unless the table is known to be a renamed outbox or a partition of one
)

// ErrStoppedWhilePaused ends a session that is shut down while the reader is paused.
var ErrStoppedWhilePaused = errors.New("stopped at a row of a table that is not in table.include.list")

// bindUnlisted returns nil for a table that cannot be an outbox, and otherwise a table
// without a plan. The announcement alone must not pause the reader: a partition is
// announced even if its rows are published under the name of its root.
func (h *Handler) bindUnlisted(rel *schema.Relation) *table {
	if h.cfg.Tables.Excludes(rel.Namespace, rel.Name) {
		return nil
	}
	if h.cfg.Routable(rel) != nil && !h.catalog.isOutbox(rel.OID) && !h.catalog.isPartition(rel.OID) {
		return nil
	}
	return &table{whole: rel, rel: rel}
}

// handleUnlistedRow ignores a row once the catalog shows that it is not an event.
// Otherwise it pauses until an operator lists the table or unpublishes it.
func (h *Handler) handleUnlistedRow(t *table) error {
	// A relay with only messages stops for no table but those that it has relayed before. The catalog knows them from the start.
	onlyMessages := h.cfg.Tables.None
	if h.cfg.Errors.Unlisted == UnlistedFail && !onlyMessages {
		return Fatal(errclass.Configuration.Problem(repair.ReasonTableUnnamed, "published table %s has new rows and the columns of an outbox, "+
			"and table.unnamed.handling.mode is fail; add the table to table.include.list, or set the mode to warn to ignore it", t.rel))
	}
	row := unlistedRow{rel: t.rel, arrived: time.Now(), mode: h.cfg.Errors.Unlisted, onlyMessages: onlyMessages}
	_, problem := h.catalog.classify(row)
	if problem == nil && t.ignored {
		return nil
	}
	if problem != nil || !onlyMessages {
		if err := h.pauseAt(row); err != nil {
			return err
		}
	}
	t.ignored = true
	h.cfg.Log.Warn().Stringer("table", t.rel).Str("lsn", h.feed.position(h.transaction.CommitLSN)).
		Msg("ignoring a published table that has the columns of an outbox; add it to table.include.list if it is one; " +
			"otherwise remove it from the publication, unless something else reads it there")
	return nil
}

func (h *Handler) pauseAt(row unlistedRow) error {
	h.catalog.setWaiting(&row)
	defer h.catalog.setWaiting(nil)
	h.writer.Flush()
	for logged := ""; ; {
		current, problem := h.catalog.classify(row)
		if problem == nil && current {
			return nil
		}
		if problem != nil && current && (row.mode == UnlistedAuto || row.mode == UnlistedFail) {
			return Fatal(errclass.Configuration.Problem(repair.ReasonTableUnnamed, "%w", problem))
		}
		if problem != nil && problem.Error() != logged {
			logged = problem.Error()
			h.cfg.Log.Error().Err(problem).Str("lsn", h.feed.position(h.transaction.CommitLSN)).Str("reason", repair.ReasonTableUnnamed).
				Msg("replication paused: published table is not in table.include.list")
		}
		select {
		case <-h.feed.Stopping:
			// Otherwise only the next catalog query is missing, and the transaction's earlier events would be sent again.
			if h.catalog.Paused() != nil {
				return Fatal(ErrStoppedWhilePaused)
			}
		default:
		}
		if err := h.feed.Wait(h.catalog.changed, h); err != nil {
			return err
		}
	}
}
