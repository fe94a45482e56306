package checkpoint

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jackc/pglogrepl"

	"github.com/outbox-relay/outbox-relay/internal/progress/cursor"
)

// newLeavingHistory prepares a switch to polling without slot recovery. Only the test writes and acknowledges.
func newLeavingHistory(t *testing.T) *history {
	h := newHistory(t, 0, faults{})
	h.between = func() {}
	h.start(Stream{Leaving: true})
	h.session.cfg.Recover, h.session.link = false, new(connection)
	return h
}

// beginWriter inserts a row into the first table, and leaves its transaction open.
func (h *history) beginWriter() *transaction {
	o, tx := h.outboxes[tableOIDs[0]], new(transaction)
	o.sequence++
	o.events[o.sequence] = &event{table: tableOIDs[0], position: o.sequence, of: tx}
	tx.events, h.open = []*event{o.events[o.sequence]}, append(h.open, tx)
	return tx
}

func (h *history) commitWriters() {
	for _, tx := range h.open {
		tx.commit, tx.visible = h.end, true
		h.end, h.wal = h.end+2, append(h.wal, tx)
	}
	h.open = nil
}

// catchUp streams and acknowledges the whole WAL.
func (h *history) catchUp() pglogrepl.LSN {
	for h.read < h.end {
		h.receive()
	}
	h.acknowledge(h.read)
	return h.acked
}

// leaves reports whether polling may take over within a minute.
func (h *history) leaves(acked func() pglogrepl.LSN) bool {
	ctx, cancel := context.WithTimeout(h.t.Context(), time.Minute)
	defer cancel()
	return h.session.Leave(ctx, acked, func(error) {}) == nil && ctx.Err() == nil
}

func TestSwitchToPollingWaitsForEachObstacle(t *testing.T) {
	t.Parallel()
	for name, obstruct := range map[string]func(*history, *table) (remove func()){
		"open writer of a position that is taken on trust": func(h *history, first *table) func() {
			first.based = false
			h.beginWriter()
			return h.commitWriters
		},
		"locked table": func(_ *history, first *table) func() {
			first.failure, first.retryAt = errors.New("locked"), time.Now().Add(time.Hour)
			return func() { first.retryAt = time.Time{} }
		},
		"table that cannot be polled": func(h *history, _ *table) func() {
			h.session.setupErr = errors.New("no position column")
			return func() { h.session.setupErr = nil }
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			h := newLeavingHistory(t)
			remove := obstruct(h, h.session.tables[tableOIDs[0]])
			if h.leaves(h.catchUp) {
				t.Errorf("%s: polling takes over despite it", name)
			}
			remove()
			if !h.leaves(h.catchUp) {
				t.Errorf("%s: polling does not take over afterwards", name)
			}
		})
	}
}

// Only the slot has the events whose rows were deleted, so tables without unsent rows prove nothing.
func TestSwitchToPollingWaitsForTheBacklogOfTheSlot(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		h := newLeavingHistory(t)
		h.end += 100
		if h.leaves(func() pglogrepl.LSN { return h.acked }) {
			t.Error("polling takes over before the backlog is acknowledged")
		}
	})
}

// failedSearch is a server on which the search for an unsent row fails.
type failedSearch struct{ *server }

func (failedSearch) lowestRow(context.Context, *cursor.Table, cursor.Ranges) (int64, error) {
	return 0, context.DeadlineExceeded
}

// Otherwise, a key would end on the event that the stream did not carry.
func TestPollingRepeatsTheRowsAfterOneThatBypassedTheStream(t *testing.T) {
	t.Parallel()
	for _, lockedFor := range []time.Duration{0, 10 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			h := newLeavingHistory(t)
			first := h.session.tables[tableOIDs[0]]
			first.failure, first.retryAt = errors.New("locked"), time.Now().Add(lockedFor)
			h.beginWriter()
			h.beginWriter().bypasses = true
			h.beginWriter()
			h.commitWriters()
			if !h.leaves(h.catchUp) {
				t.Fatal("polling does not take over")
			}

			h.session.db = failedSearch{h.server}
			if h.session.prepareForPolling(t.Context(), first) == nil {
				t.Errorf("locked for %s: the switch succeeds without a search for the row", lockedFor)
			}
			h.session.db = h.server
			if err := h.session.prepareForPolling(t.Context(), first); err != nil || first.cursor.Done != 1 || !first.state.Bypassed {
				t.Errorf("locked for %s: polling starts after %d, want 1; bypassed: %t; error: %v", lockedFor, first.cursor.Done, first.state.Bypassed, err)
			}
		})
	}
}

func TestSwitchToPollingFailsAfterALastMinuteReset(t *testing.T) {
	t.Parallel()
	h := newLeavingHistory(t)
	first := h.session.tables[tableOIDs[0]]
	first.rebase(5) // as the last visit does if the sequence is below the highest row
	if err := h.session.SwitchToPolling(t.Context()); err == nil || !strings.Contains(err.Error(), "set back") {
		t.Errorf("got %v, want an error about the sequence", err)
	}
}
