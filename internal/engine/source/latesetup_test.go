package source

import (
	"sync"
	"testing"
	"time"

	"github.com/outbox-relay/outbox-relay/replication/start"
)

// A deployment can run its migration while the relay starts.
func TestSetupDuringTheStartIsNotOverlooked(t *testing.T) {
	t.Parallel()
	r := newStreamRig(t, false)
	setUp := sync.OnceFunc(func() { setUpRecovery(t, r.db) })
	r.manager.cfg.OnTables = func([]start.Table, time.Time) { setUp() } // the relay has chosen its action by then
	h := r.read(func(h *stuckHandler) { r.insert(h, "first") })
	if !h.source.Info().Recovers {
		t.Error("the relay streams without the slot recovery that is set up")
	}
}
