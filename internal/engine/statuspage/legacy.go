package statuspage

import (
	"time"

	"github.com/outbox-relay/outbox-relay/internal/engine/health"
)

// legacyFields repeat parts of the status under the aliases that docs/metrics.md lists.
type legacyFields struct {
	KafkaConnected bool            `json:"kafka_connected"`
	KafkaError     string          `json:"kafka_error,omitempty"`
	LastAck        time.Time       `json:"last_ack,omitzero"`
	Snapshot       *legacySnapshot `json:"snapshot,omitempty"`
	Backlog        *legacyBacklog  `json:"backlog,omitempty"`
}

type legacySnapshot struct {
	Since         time.Time `json:"since"`
	Rows          uint64    `json:"rows"`
	RowsExpected  int64     `json:"rows_expected,omitempty"`
	RowsPerSecond float64   `json:"rows_per_second"`
	SecondsLeft   float64   `json:"seconds_left,omitempty"`
}

type legacyBacklog struct {
	Since           time.Time `json:"since"`
	Events          uint64    `json:"events"`
	EventsPerSecond float64   `json:"events_per_second"`
	BytesPerSecond  float64   `json:"bytes_per_second"`
	BytesLeft       int64     `json:"bytes_left"`
	Done            float64   `json:"done"`
	SecondsLeft     float64   `json:"seconds_left,omitempty"`
}

func newLegacyFields(s *health.Status) legacyFields {
	fields := legacyFields{KafkaConnected: s.Kafka.Connected, KafkaError: s.Kafka.LastError, LastAck: s.Kafka.LastAck}
	switch p := s.Progress; {
	case p == nil:
	case p.BytesLeft == 0:
		fields.Snapshot = &legacySnapshot{
			Since:         p.Since,
			Rows:          p.Events,
			RowsExpected:  p.ExpectedRows,
			RowsPerSecond: p.EventsPerSecond,
			SecondsLeft:   p.SecondsLeft,
		}
	default:
		fields.Backlog = &legacyBacklog{
			Since:           p.Since,
			Events:          p.Events,
			EventsPerSecond: p.EventsPerSecond,
			BytesLeft:       p.BytesLeft,
			Done:            p.Done,
			SecondsLeft:     p.SecondsLeft,
		}
		if p.SecondsLeft > 0 {
			fields.Backlog.BytesPerSecond = float64(p.BytesLeft) / p.SecondsLeft
		}
	}
	return fields
}
