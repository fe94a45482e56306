package settings

import (
	"github.com/outbox-relay/outbox-relay/internal/config/options"
	"github.com/outbox-relay/outbox-relay/router"
	"github.com/outbox-relay/outbox-relay/router/kafka"
)

const (
	smallestRowLimit = 1 << 20
	defaultRowLimit  = 16 << 20
	largestRowLimit  = 128 << 20

	// rowBytesPerRecordByte allows for rows that shrink on the way, such as bytea and Avro.
	rowBytesPerRecordByte = 4
)

func (s *Settings) declareRowSize(g *options.Group) {
	g.Bytes(&s.Relay.Replication.MaxRowBytes, "max.row.size", 0,
		"largest row to read into memory, in `bytes`; 0: four times max.request.size and at least 16M, or 128M with a dead-letter topic",
		options.AtLeast(0), options.AtMost(largestRowLimit))
}

// maxRowBytes resolves -max.row.size.
func (s *Settings) maxRowBytes() int {
	switch explicit := s.Relay.Replication.MaxRowBytes; {
	case explicit > 0:
		return max(explicit, smallestRowLimit)
	case s.Relay.Errors.DeadLetters: // a dead letter holds the whole event
		return largestRowLimit
	}
	return min(max(defaultRowLimit, rowBytesPerRecordByte*s.Kafka.MaxRequestSize), largestRowLimit)
}

// RouterOptions adds the limit of JSON expansion. It protects memory, so it need not follow
// a small -max.request.size, which the producer enforces exactly.
func (s *Settings) RouterOptions() router.Options {
	o := s.Router
	o.MaxRecordBytes = max(s.Kafka.MaxRequestSize, kafka.DefaultMaxRequestSize)
	return o
}
