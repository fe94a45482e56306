package source

import (
	"cmp"
	"strings"
	"time"

	"github.com/jackc/pglogrepl"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/progress"
)

// Status is the database side of /status.
type Status struct {
	Mode         progress.Mode `json:"mode"` // in effect now
	Switch       *Switch       `json:"mode_switch,omitempty"`
	Slot         string        `json:"slot"`
	Publication  string        `json:"publication"`
	SystemID     string        `json:"system_id,omitempty"`
	Timeline     int32         `json:"timeline,omitempty"`
	ReceivedLSN  string        `json:"received_lsn,omitempty"`
	ConfirmedLSN string        `json:"confirmed_lsn,omitempty"`
	LastReceived time.Time     `json:"last_received,omitzero"` // absent unless streaming or polling
	HeldBack     string        `json:"held_back,omitempty"`    // why events do not flow although PostgreSQL responds
	Catalog      Catalog       `json:"catalog"`
	Lag          *Lag          `json:"lag,omitempty"`         // replication mode only
	Polling      *Polling      `json:"polling,omitempty"`     // polling mode only
	UnusedSlot   *SlotUsage    `json:"unused_slot,omitempty"` // polling mode only
	Recovery     *Recovery     `json:"recovery,omitempty"`    // with slot.recover only
	Progress     *Progress     `json:"progress,omitempty"`
	Activity     *Activity     `json:"activity,omitempty"`
	Obstacle     Obstacle      `json:"obstacle,omitempty"`

	Unreachable string    `json:"-"` // why contact with PostgreSQL is lost
	OldestHeld  time.Time `json:"-"` // commit time of an event that waits for its transaction to be visible
	// UnreceivedSince is when the server had written the oldest WAL that the stream has not received, or zero.
	UnreceivedSince time.Time `json:"-"`
	// UnreadBacklog reports that the stream has not reached the end of a backlog from before its start.
	UnreadBacklog bool `json:"-"`
	// Searching reports that the slot is being searched for deleted rows, before a slot recovery.
	Searching bool `json:"-"`
}

// withhold adds why the events of a new table are not sent.
func (s *Status) withhold(obstacle Obstacle, reason error) {
	s.Obstacle, s.Catalog.Tables = obstacle, strings.TrimSpace(reason.Error()+"\n"+s.Catalog.Tables)
}

// Switch is a mode switch that has not completed.
type Switch struct {
	To      progress.Mode `json:"to"`
	Blocked string        `json:"blocked,omitempty"`
}

// Recovery is the state of slot.recover.
type Recovery struct {
	CheckpointAt time.Time              `json:"checkpoint_at,omitzero"` // when it last covered every committed event
	Problem      string                 `json:"problem,omitempty"`      // why a lost slot could not be recovered
	Active       bool                   `json:"active"`
	LastCause    progress.RecoveryCause `json:"last_cause,omitempty"`
	LastStarted  time.Time              `json:"last_started,omitzero"`
}

// SlotLabel is the state of the slot in /status and in metrics.
type SlotLabel string

// The slot labels.
const (
	LabelActive   SlotLabel = "active"
	LabelInactive SlotLabel = "inactive"
	LabelLost     SlotLabel = "lost"
	LabelMissing  SlotLabel = "missing"
)

// Catalog is the result of the latest query for the slot and the tables.
type Catalog struct {
	Slot      SlotLabel `json:"slot,omitempty"`
	Lost      string    `json:"lost,omitempty"` // why the slot was invalidated
	WALStatus string    `json:"wal_status,omitempty"`
	SafeBytes *int64    `json:"safe_bytes,omitempty"` // absent without max_slot_wal_keep_size
	Tables    string    `json:"tables,omitempty"`     // why new rows may not be relayed
	Error     string    `json:"error,omitempty"`      // the query failed; the other fields are absent
	SampledAt time.Time `json:"sampled_at,omitzero"`
}

// Lag is how far the slot is behind the server.
type Lag struct {
	ReceivedBytes  int64   `json:"received_bytes"`
	ConfirmedBytes int64   `json:"confirmed_bytes"`
	RetainedBytes  int64   `json:"retained_bytes"`
	XminAge        int64   `json:"xmin_age"`
	Seconds        float64 `json:"seconds"` // age of the oldest unacknowledged event; set by package health
}

// Polling is the backlog in the outbox tables.
type Polling struct {
	Leader string `json:"leader"`       // holder of the lease
	Ready  int64  `json:"ready_events"` // positions that are allocated and not relayed
	Gaps   int64  `json:"open_gaps"`    // of those, positions below a relayed event
	Error  string `json:"error,omitempty"`

	Positions map[string]int64 `json:"positions,omitempty"` // by table
}

// Status returns the current state without blocking.
func (m *Manager) Status() Status {
	v := m.board.read()
	s := Status{Mode: v.mode, Slot: m.cfg.Replication.Slot, Publication: m.cfg.Replication.Publication, Progress: v.progress.at(time.Now()), Searching: v.searching}
	if v.mode != m.cfg.Mode {
		s.Switch = &Switch{To: m.cfg.Mode, Blocked: errorText(v.switchBlocked)}
	}
	if v.recovers {
		s.Recovery = &v.recovery
		s.Recovery.Active = v.activities.recovery != nil
	}
	s.Activity = v.activities.current()
	if v.mode == progress.Polls {
		v.describeTables(&s)
	} else {
		v.describePositions(&s)
		v.describeSlot(&s)
		s.UnreceivedSince, s.UnreadBacklog = v.unreceivedSince(), v.hasUnreadBacklog()
	}
	if v.reader != nil {
		v.reader.describe(&s)
	}
	if s.HeldBack == "" && v.isHeldBack() {
		s.HeldBack = heldBackMessage + ": " + v.heldBack
	}
	switch {
	case v.isHeldBack():
		s.Obstacle = StandbyServer
	case v.refused:
		s.Obstacle = StandbyNames
	}
	s.Unreachable = cmp.Or(s.Unreachable, errorText(v.unreachable()))
	return s
}

func (v *view) describeTables(s *Status) {
	s.UnusedSlot = v.unusedSlot
	sample := v.tableSample
	if sample == nil {
		return
	}
	s.Polling = &Polling{Leader: sample.Leader, Ready: sample.Waiting, Gaps: sample.Gaps, Error: errorText(sample.Err), Positions: sample.Positions}
	if sample.At.After(v.openedAt) {
		s.Catalog.Tables = errorText(sample.Setup)
	}
}

func (v *view) describePositions(s *Status) {
	var received, confirmed pglogrepl.LSN
	if delivery := v.consumer.Delivery; delivery != nil {
		confirmed, received = pglogrepl.LSN(delivery.Confirmed()), pglogrepl.LSN(delivery.Received())
	}
	s.ReceivedLSN, s.ConfirmedLSN = received.String(), confirmed.String()
}

func (v *view) describeSlot(s *Status) {
	sample := v.slotSample
	if sample == nil {
		return
	}
	if sample.Err != nil {
		s.Catalog.Error = sample.Err.Error()
		return
	}
	slot := sample.Slot()
	s.Catalog.Slot, s.Catalog.SampledAt = slotLabel(slot), sample.At
	if sample.At.After(v.openedAt) { // an older sample may predate the publication
		s.Catalog.Tables = errorText(sample.Tables)
	}
	if slot == nil {
		return
	}
	s.Catalog.Lost, _ = slot.Lost()
	s.Catalog.WALStatus, s.Catalog.SafeBytes = slot.WALStatus, slot.SafeWALSize
	s.Lag = &Lag{
		ReceivedBytes:  v.unreadWAL(),
		ConfirmedBytes: sample.Facts.Unconfirmed(),
		RetainedBytes:  sample.Facts.Retained(),
		XminAge:        slot.XminAge,
	}
}

func slotLabel(slot *dbstate.Slot) SlotLabel {
	_, lost := slot.Lost()
	switch {
	case slot == nil:
		return LabelMissing
	case lost:
		return LabelLost
	case slot.Active:
		return LabelActive
	}
	return LabelInactive
}

func errorText(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}
