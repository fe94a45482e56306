package kafka

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// A standby pings every ten seconds, and a bootstrap address that the cluster does not list takes two logins.
func TestPingTriesOneAddressOfAHealthyDistantCluster(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const login = 400 * time.Millisecond // with TLS and SCRAM, in another region
		var attempts atomic.Int32
		err := tryAny(t.Context(), []string{"bootstrap", "broker-1", "broker-2"}, func(context.Context, string) error {
			attempts.Add(1)
			<-time.After(2 * login)
			return nil
		})
		if err != nil || attempts.Load() != 1 {
			t.Errorf("%d addresses were tried, want 1; error: %v", attempts.Load(), err)
		}
	})
}
