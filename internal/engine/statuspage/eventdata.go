package statuspage

import (
	"cmp"
	"slices"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/engine/health"
	"github.com/outbox-relay/outbox-relay/internal/engine/source"
)

// The types in this file are the formats of /status/events.

type wordsEvent struct {
	Words
	Final bool `json:"final"`
}

type pointEvent struct {
	At       int64 `json:"at"`
	Lag      int64 `json:"lag"`
	Events   int64 `json:"events"`
	Retained int64 `json:"retained"`
	Ready    int64 `json:"ready"`
}

func newPointEvent(s sample) pointEvent {
	return pointEvent{At: s[0], Lag: s[1], Events: s[2], Retained: s[3], Ready: s[4]}
}

type pastEvent struct {
	At       []int64 `json:"at"`
	Lag      []int64 `json:"lag"`
	Events   []int64 `json:"events"`
	Retained []int64 `json:"retained"`
	Ready    []int64 `json:"ready"`
}

func newPastEvent(samples []sample) pastEvent {
	column := func(index int) []int64 {
		values := make([]int64, len(samples))
		for i, s := range samples {
			values[i] = s[index]
		}
		return values
	}
	return pastEvent{At: column(0), Lag: column(1), Events: column(2), Retained: column(3), Ready: column(4)}
}

type stateEvent struct {
	Delivered    uint64     `json:"delivered"`
	Since        time.Time  `json:"since"`
	Unacked      int        `json:"unacked"`
	UnackedBytes int        `json:"unacked_bytes"`
	LimitEvents  int        `json:"limit_events"`
	LimitBytes   int        `json:"limit_bytes"`
	Slot         slotState  `json:"slot"`
	Kafka        kafkaState `json:"kafka"`
	ReceivedLSN  string     `json:"received_lsn"`
	ConfirmedLSN string     `json:"confirmed_lsn"`
	SystemID     string     `json:"system_id"`
	Timeline     int32      `json:"timeline"`
	Progress     float64    `json:"progress,omitempty"`
}

func newStateEvent(s *health.Status, started time.Time) stateEvent {
	event := stateEvent{
		Delivered:    s.Acked(),
		Since:        started,
		Unacked:      s.Unacked.Events,
		UnackedBytes: s.Unacked.Bytes,
		LimitEvents:  s.Unacked.LimitEvents,
		LimitBytes:   s.Unacked.LimitBytes,
		Slot:         newSlotState(s),
		Kafka:        newKafkaState(&s.Kafka),
		ReceivedLSN:  s.ReceivedLSN,
		ConfirmedLSN: s.ConfirmedLSN,
		SystemID:     s.SystemID,
		Timeline:     s.Timeline,
	}
	if s.Progress != nil {
		event.Progress = s.Progress.Done
	}
	return event
}

// slotState has sizes in bytes, or -1 if they are unknown.
type slotState struct {
	State       source.SlotLabel `json:"state"`
	WALStatus   string           `json:"wal_status"`
	Retained    int64            `json:"retained"`
	Safe        int64            `json:"safe"`
	Unreceived  int64            `json:"unreceived"`
	Unconfirmed int64            `json:"unconfirmed"`
	Error       string           `json:"error,omitempty"`
}

func newSlotState(s *health.Status) slotState {
	lag := cmp.Or(s.Lag, &source.Lag{RetainedBytes: unknown, ReceivedBytes: unknown, ConfirmedBytes: unknown})
	return slotState{
		State:       s.Catalog.Slot,
		WALStatus:   s.Catalog.WALStatus,
		Retained:    lag.RetainedBytes,
		Safe:        *cmp.Or(s.Catalog.SafeBytes, new(int64(unknown))),
		Unreceived:  lag.ReceivedBytes,
		Unconfirmed: lag.ConfirmedBytes,
		Error:       s.Catalog.Error,
	}
}

type kafkaState struct {
	Connected bool      `json:"connected"`
	Retrying  time.Time `json:"retrying,omitzero"`
	LastAck   time.Time `json:"last_ack,omitzero"`
	Error     string    `json:"error,omitempty"`
	Requests  int       `json:"requests"`
	InFlight  int       `json:"in_flight"`
	Queued    int       `json:"queued"`
}

func newKafkaState(k *health.Kafka) kafkaState {
	state := kafkaState{
		Connected: k.Connected,
		Retrying:  k.RetryingSince,
		LastAck:   k.LastAck,
		Requests:  k.Requests,
		InFlight:  k.InFlight,
		Queued:    k.Queued,
	}
	if k.Problem != "" {
		state.Error = k.LastError
	}
	return state
}

type topicRate struct {
	Name      string  `json:"name"`
	Events    uint64  `json:"events"`
	PerSecond float64 `json:"per_second"`
}

type topicTotals struct {
	at     time.Time
	topics map[string]health.Topic
}

// rateWindow is the number of updates over which topicRates averages.
const rateWindow = 10

// topicRates holds the latest totals, oldest first.
type topicRates []topicTotals

// update returns the throughput of each topic, highest first.
func (r *topicRates) update(now time.Time, topics map[string]health.Topic) []topicRate {
	*r = append((*r)[max(0, len(*r)-rateWindow+1):], topicTotals{at: now, topics: topics})
	oldest := (*r)[0]
	seconds := max(now.Sub(oldest.at), every).Seconds()
	var rates []topicRate
	for name, topic := range topics {
		rates = append(rates, topicRate{Name: name, Events: topic.Events, PerSecond: float64(topic.Events-oldest.topics[name].Events) / seconds})
	}
	slices.SortFunc(rates, func(a, b topicRate) int {
		return cmp.Or(cmp.Compare(b.PerSecond, a.PerSecond), cmp.Compare(b.Events, a.Events), cmp.Compare(a.Name, b.Name))
	})
	return rates
}
