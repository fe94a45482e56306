package polling

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/progress"
)

// PostgreSQL may start the lease as soon as it is requested, however late its response arrives.
func TestLeaseCountsFromItsRequest(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const lease = 10 * time.Second
		s := &Source{cfg: progress.Config{Lease: lease}}
		requested := time.Now()
		<-time.After(lease / 2)
		if s.renewed(requested); !s.Leads() {
			t.Error("the relay does not lead after a slow renewal")
		}
		<-time.After(lease/2 - time.Millisecond)
		if s.Leads() {
			t.Error("the relay still leads when another is about to take over")
		}
	})
}
