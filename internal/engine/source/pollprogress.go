package source

import (
	"context"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/base/backoff"
	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/replication/polling"
)

// activityInterval is how often a poller's activity and progress are published.
const activityInterval = 500 * time.Millisecond

// publishActivity reports what polling stands in for, and returns that, or nil.
func (p *poller) publishActivity() (current *Activity) {
	purpose, caughtUp := p.Purpose(), p.backlogRead(0)
	p.report.board.update(func(v *view) {
		a := &v.activities
		a.snapshot = continued(purpose.Snapshot, a.snapshot, snapshotActivity(p.report.snapshotMode))
		a.firstStart = continued(p.FirstStart(), a.firstStart, firstStartActivity())
		if purpose.Recovery != "" && a.recovery == nil { // another process has started it
			a.recovery, v.recovery.LastCause = recoveryActivity(purpose.Recovery), purpose.Recovery
		}
		a.caughtUp = caughtUp
		current = a.current()
	})
	if p.settings.Mode == progress.Polls && caughtUp && purpose.Recovery == "" { // no switch to replication follows
		p.report.recoveryEnded()
	}
	return current
}

// followActivity publishes the activity and its progress until ctx is done.
func (p *poller) followActivity(ctx context.Context) {
	meter := tableMeter{progressMeter: progressMeter{log: p.report.log, board: p.report.board}}
	defer meter.reset()
	for {
		acked, _ := p.consumer.Delivery.Counts()
		if activity := p.publishActivity(); activity == nil || activity.CaughtUp {
			meter.idle(uint64(acked))
		} else {
			meter.sample(time.Now(), activity, uint64(acked), p.report.board.read().tableSample, p.Purpose().OlderRows)
		}
		if backoff.Sleep(ctx, activityInterval) != nil {
			return
		}
	}
}

// tableMeter tracks the draining of the rows that wait in the tables.
type tableMeter struct {
	progressMeter
	running       bool
	initialEvents uint64
	counted       *polling.Sample
	expected      uint64 // the events that were acknowledged or waiting at that sample
}

// progressMessages are the log lines for an activity that lasts.
var progressMessages = map[ActivityKind]string{
	SendingExistingRows: snapshotProgressMessage,
	RecoveringSlot:      "slot recovery in progress",
	StartingFirstTime:   "catching up at the first start",
}

// sample records the session's acknowledged events. uncounted reports that rows are waiting which tables leaves out.
func (m *tableMeter) sample(now time.Time, activity *Activity, acked uint64, tables *polling.Sample, uncounted bool) {
	if !m.running {
		m.running = true
		m.start(Progress{Since: now})
	}
	events := acked - m.initialEvents
	if tables != m.counted && tables != nil && tables.Err == nil {
		m.counted, m.expected = tables, events+uint64(tables.Waiting)
	}
	advanced, done := events > m.Events, 0.0
	if !uncounted {
		done = fraction(events, m.expected)
	}
	m.update(now, events, done)
	if advanced { // a stall is logged by whatever causes it
		m.logIfDue(now, progressMessages[activity.Kind])
	}
}

// idle records that no rows are waiting, so that a later activity counts only its own events.
func (m *tableMeter) idle(acked uint64) {
	m.reset()
	m.initialEvents = acked
}

func (m *tableMeter) reset() {
	if m.running {
		m.clear()
		m.running, m.counted, m.expected = false, nil, 0
	}
}
