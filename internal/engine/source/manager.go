package source

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/rs/zerolog"

	"github.com/outbox-relay/outbox-relay/internal/base/backoff"
	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/internal/progress/checkpoint"
	"github.com/outbox-relay/outbox-relay/replication"
	"github.com/outbox-relay/outbox-relay/replication/polling"
	"github.com/outbox-relay/outbox-relay/replication/start"
)

// Observer counts the events of a Manager. It must be safe for concurrent use.
type Observer interface {
	SlotCreated()
	LeaseTakenOver()
	PositionsVanished(count int64)
	SnapshotRowRead()
	RecoveryStarted(cause polling.RecoveryCause)
}

// Config configures a Manager.
type Config struct {
	Settings
	Observer Observer
	OnTables func(tables []start.Table, at time.Time) // receives the result of each catalog query
	Log      zerolog.Logger

	// OnStandby is called from Open while another relay holds the slot or, with pid 0, the lease.
	OnStandby func(pid int32, name string)
	// MayLead is called from Open before it tries to acquire the slot or lease, and again for as
	// long as it returns false. It may be nil.
	MayLead func(ctx context.Context) bool
}

// Manager opens one Source after another, and monitors the database meanwhile. Only
// Status is safe for concurrent use.
type Manager struct {
	cfg    Config
	board  *board
	report *reporter
	memory start.Memory

	effective Settings            // cfg.Settings, with recovery as the last inspection found it
	previous  *checkpoint.Session // of the last stream
	warnedOff bool

	stopWatching func()    // nil before the first Open
	newTables    newTables // belongs to the running watcher
}

// NewManager returns a Manager. It does not connect.
func NewManager(cfg Config) *Manager {
	cfg.Polling = new(*cfg.Polling)
	cfg.Polling.Log = cfg.Log
	cfg.Settings = cfg.recovering(cfg.Recover)
	board := &board{view: view{mode: cfg.Mode, recovers: cfg.Recover}}
	return &Manager{cfg: cfg, effective: cfg.Settings, board: board, report: newReporter(cfg, board)}
}

// Close stops the monitoring.
func (m *Manager) Close() {
	if m.stopWatching != nil {
		m.stopWatching()
	}
}

// standbyDelay lets the relay that completed a mode switch open the new source first.
// During a rolling restart, the standby may still request the old mode.
const standbyDelay = 500 * time.Millisecond

// Open returns the next Source. It blocks while another relay is the leader.
func (m *Manager) Open(ctx context.Context) (Source, error) {
	state, err := m.cfg.Inspect(ctx)
	if err != nil && m.cfg.Mode != polling.Polls && m.stopWatching == nil {
		m.watch(ctx, m.cfg.Mode) // the slot retains WAL even if the progress table is unreadable
	}
	if errors.Is(err, progress.ErrUnreadable) && m.cfg.Mode == polling.Streams && state.Slot == SlotUsable {
		return m.openUntracked(ctx, err)
	}
	for repeated := false; err == nil; {
		m.watch(ctx, state.Current())
		src, openErr := m.perform(ctx, state)
		if openErr == nil {
			return src, nil
		}
		// This step or another relay may have changed the state. The error counts only if the
		// same action is still due. Another relay can even complete a whole recovery unseen,
		// so with slot.recover a lost slot must be reported twice.
		failed := Decide(state)
		state, err = m.cfg.Inspect(ctx)
		if err != nil || Decide(state) == failed {
			if repeated || !m.effective.Recover || replication.ClassOf(openErr) != replication.Human {
				return nil, openErr
			}
			repeated = true
		} else if m.report.isStandby() {
			err = backoff.Sleep(ctx, standbyDelay)
		}
	}
	return nil, err
}

func (m *Manager) perform(ctx context.Context, state State) (Source, error) {
	m.resolveRecovery(state)
	if state.Current() == state.Requested {
		m.report.recoveryEnded()
	}
	switch action := Decide(state); action {
	case Recover:
		return m.recoverSlot(ctx, state)
	case Poll, SwitchToReplication:
		return m.openPoller(ctx, action, state.Unstarted)
	case CheckFirstStart:
		if err := m.checkFirstStart(ctx); err != nil {
			return nil, err
		}
		return m.openPoller(ctx, action, state.Unstarted)
	case RequireSetup:
		if m.previous != nil {
			return m.openUntracked(ctx, fmt.Errorf("progress table %s no longer has a row for %q; %s",
				m.cfg.Polling.Progress, m.cfg.Polling.Name, repair.RunSetupWithSameOptions()))
		}
		if err := polling.CheckRecovery(ctx, *m.effective.Polling); replication.ClassOf(err) == replication.Configuration {
			return nil, fmt.Errorf("slot.recover: %w", err) // it says what the setup needs, as -check does
		}
		return nil, replication.Configuration.Problem("polling_setup", "slot.recover: %w",
			&repair.Setup{Err: fmt.Errorf("progress table %s has no row for %q", m.cfg.Polling.Progress, m.cfg.Polling.Name)})
	default:
		return m.openSlot(ctx, state)
	}
}

// checkFirstStart applies the rule for a missing slot as if there were no progress row.
// It must come before polling, which would make the row look trustworthy.
func (m *Manager) checkFirstStart(ctx context.Context) error {
	facts, err := start.Look(ctx, m.effective.Replication)
	if err != nil {
		return err
	}
	return start.Decide(&m.effective.Replication, facts, &m.memory).Err
}
