package relay

import (
	"testing"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/engine/source"
	"github.com/outbox-relay/outbox-relay/internal/progress"
)

func TestSessionOffersLingerToItsReader(t *testing.T) {
	t.Parallel()
	config := Config{Settings: source.Settings{Polling: new(progress.Config)}, Linger: time.Second}
	if got := New(config).newSession(t.Context(), t.Context(), expiredLease{}, nil).writer.Linger(); got != time.Second {
		t.Errorf("the reader gets a linger of %s, want 1s", got)
	}
}
