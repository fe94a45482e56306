package polling

import (
	"testing"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/progress/cursor"
)

// readUpTo returns a table whose sequence has issued no position after done.
func readUpTo(done int64, gaps ...cursor.Range) *outbox {
	return &outbox{numbered: new(cursor.Table), read: cursor.Cursor{Done: done, Gaps: gaps}, changes: changes{last: done}}
}

func TestHandOverAwaitsOnlyLongRunsFromBeforeItsRequest(t *testing.T) {
	t.Parallel()
	now, busy := time.Now(), readUpTo(200, cursor.Range{Lo: 1, Hi: 99})
	s := &Source{outboxes: []*outbox{busy}}
	if s.awaitsAudit(now) {
		t.Error("a short gap delays the switch")
	}
	busy.read, busy.changes.last = cursor.Cursor{Done: 1000, Gaps: cursor.Ranges{{Lo: 600, Hi: 900}}}, 2000
	busy.vanished.gapsClosed(cursor.Ranges{{Lo: 201, Hi: 500}})
	if s.awaitsAudit(now) {
		t.Error("later writers delay the switch")
	}
}

func TestHandOverAwaitsAnAuditUntilTheStatisticsMustHaveArrived(t *testing.T) {
	t.Parallel()
	const statisticsHeldFor = 10 * time.Second // by an idle backend
	now := time.Now()
	s := &Source{outboxes: []*outbox{readUpTo(5), readUpTo(200, cursor.Range{Lo: 1, Hi: 100})}}
	if !s.awaitsAudit(now) || !s.awaitsAudit(now.Add(statisticsHeldFor)) {
		t.Error("the switch does not wait for the second table")
	}
	if s.awaitsAudit(now.Add(2 * statisticsHeldFor)) {
		t.Error("the wait has no limit")
	}
}

type ignoringReporter struct{ Reporter }

func (ignoringReporter) Vanished(string, int64) {}

func TestHandOverAwaitsNoAuditAfterAReportedLoss(t *testing.T) {
	t.Parallel()
	now, deleting := time.Now(), readUpTo(500, cursor.Range{Lo: 11, Hi: 500})
	s := &Source{outboxes: []*outbox{deleting}, report: ignoringReporter{}}
	s.reportVanished(deleting, 500, cursor.Activity{})
	if !s.awaitsAudit(now) {
		t.Error("an audit without evidence has ended the wait")
	}
	s.reportVanished(deleting, 500, cursor.Activity{Inserted: 10, Deleted: 10})
	if s.awaitsAudit(now) {
		t.Error("the relay keeps polling although the writer deletes its rows")
	}
}
