package checkpoint

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/jackc/pglogrepl"
)

// runBatchJobs commits concurrent transactions that take turns at the sequence, and leave every other position unused.
func (h *history) runBatchJobs(jobs, rows int) {
	oid := tableOIDs[0]
	o := h.outboxes[oid]
	for range jobs {
		h.open = append(h.open, new(transaction))
	}
	for row := range rows {
		o.sequence += 2
		tx := h.open[row%jobs]
		e := &event{table: oid, position: o.sequence, of: tx}
		o.events[e.position], tx.events = e, append(tx.events, e)
	}
	for _, tx := range h.open {
		tx.commit, tx.visible = h.end, true
		h.end, h.wal = h.end+2, append(h.wal, tx)
		h.receive()
	}
	h.open = nil
	h.acknowledge(h.read)
}

func TestBatchJobWithScatteredPositionsIsStored(t *testing.T) {
	t.Parallel()
	const rows = 60_000
	for name, run := range map[string]func(*history){
		"one transaction":         func(h *history) { h.runBatchJobs(1, rows) },
		"concurrent transactions": func(h *history) { h.runBatchJobs(3, rows) },
		"before a reconnect":      func(h *history) { h.runBatchJobs(1, rows); h.reconnect() },
		"while the table is locked": func(h *history) {
			h.session.tables[tableOIDs[0]].retryAt = time.Now().Add(time.Hour)
			h.runBatchJobs(1, rows)
			h.step()
			<-time.After(time.Hour)
			h.runBatchJobs(1, 1)
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := newHistory(t, 0, faults{})
				h.between = func() {}
				run(h)
				h.step()
				o := h.outboxes[tableOIDs[0]]
				for position := range o.events {
					if !o.stored.Covers(position) {
						t.Fatalf("the checkpoint lacks row %d, so a recovery would send it again", position)
					}
				}
			})
		})
	}
}

func TestLedgerBoundsOnlyWhatCannotBeStored(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const table, rows = 1, maxBatchRanges + 2
		l, position := newLedger(1), int64(0)
		// failToStore streams a transaction, and returns how many ranges then await a write.
		failToStore := func(commit pglogrepl.LSN, rows int) int {
			for range rows {
				position += 2
				l.add(streamedRows{commit: commit, table: table, numbered: true, lo: position, hi: position})
			}
			batches, _ := l.take(commit+1, func(uint32) bool { return true })
			l.putBack(table, batches[table])
			return len(batches[table].positions)
		}
		if kept := failToStore(1, rows); kept != rows {
			t.Errorf("kept %d of a transaction's %d ranges", kept, rows)
		}
		if cap(l.inFlight) >= rows {
			t.Error("the transaction's memory was not released")
		}
		for commit := range pglogrepl.LSN(10) {
			<-time.After(30 * time.Second)
			if kept := failToStore(2+commit, 1); commit == 9 && kept > maxBatchRanges {
				t.Errorf("kept %d ranges of a table that cannot be stored", kept)
			}
		}
	})
}

// After a crash, the slot must still have every row that the checkpoint lacks.
func TestSlotWaitsUntilAnAcknowledgedRowIsStored(t *testing.T) {
	t.Parallel()
	const commit, acked, limit pglogrepl.LSN = 20, 30, 100
	l := newLedger(10)
	l.allow(limit)
	l.add(streamedRows{commit: commit, table: 1, numbered: true, lo: 1, hi: 1})
	for _, moment := range []string{"before the write", "during the write", "during its retry"} {
		if got := l.confirmable(acked); got > commit {
			t.Fatalf("%s, the slot may be confirmed to %s, past the row at %s", moment, got, commit)
		}
		l.take(acked, func(uint32) bool { return true })
	}
	l.allow(limit)
	if got := l.confirmable(acked); got != acked {
		t.Errorf("after the write, the slot may be confirmed to %s, want %s", got, acked)
	}
}

// A commit record can start exactly where the acknowledged transaction ends.
func TestCheckpointExcludesTheCommitAtTheAcknowledgedPosition(t *testing.T) {
	t.Parallel()
	const table, firstCommit, firstEnd = 1, 20, 30
	l := newLedger(10)
	l.add(streamedRows{commit: firstCommit, table: table, numbered: true, lo: 1, hi: 1})
	l.add(streamedRows{commit: firstEnd, table: table, numbered: true, lo: 2, hi: 2})
	batches, _ := l.take(firstEnd, func(uint32) bool { return true })
	if got := batches[table].positions; got.Max() != 1 {
		t.Errorf("the checkpoint covers %v, want only position 1", got)
	}
}
