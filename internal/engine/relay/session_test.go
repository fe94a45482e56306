package relay

import (
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/engine/source"
	"github.com/outbox-relay/outbox-relay/internal/progress"
)

// expiredLease is a source whose relay was frozen beyond its lease.
type expiredLease struct{ source.Source }

func (expiredLease) Info() source.Info { return source.Info{Kind: source.KindPolling, Start: 1} }

func (expiredLease) MaySend() bool { return false }

func TestNothingIsSentWithoutTheLease(t *testing.T) {
	t.Parallel()
	config := Config{Settings: source.Settings{Polling: new(progress.Config)}}
	if s := New(config).newSession(t.Context(), t.Context(), expiredLease{}, nil); s.queue.MaySend() {
		t.Error("the producer may send")
	}
}
