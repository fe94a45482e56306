package kafkatest

import (
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// RequireAllAcks fails the test if the cluster receives a produce request without acks=all. Nothing else would show
// that, because a weaker setting loses records only if a broker fails at the wrong moment. Call it before adding
// other control functions, which could hide a request.
func RequireAllAcks(t testing.TB, cluster *kfake.Cluster) {
	const allInSyncReplicas = -1
	var report sync.Once
	cluster.ControlKey(kmsg.Produce.Int16(), func(request kmsg.Request) (kmsg.Response, error, bool) {
		if acks := request.(*kmsg.ProduceRequest).Acks; acks != allInSyncReplicas {
			report.Do(func() { t.Errorf("a produce request has acks=%d, want acks=all", acks) })
		}
		return nil, nil, false
	})
}
