package settings

import (
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/outbox-relay/outbox-relay/internal/engine/health"
)

func TestLingerReachesTheReaderAndTheProducer(t *testing.T) {
	t.Parallel()
	set, s := Declare("test")
	if err := set.Parse([]string{"-database.url=postgres://relay@127.0.0.1/shop", "-bootstrap.servers=127.0.0.1:9092", "-linger.ms=100"}, nil); err != nil {
		t.Fatal(err)
	}
	config, err := s.Complete(zerolog.Nop(), new(health.Metrics))
	if want := 100 * time.Millisecond; err != nil || config.Linger != want || s.Kafka.Linger != want {
		t.Errorf("the reader gets %s and the producer %s, want %s (error: %v)", config.Linger, s.Kafka.Linger, want, err)
	}
}
