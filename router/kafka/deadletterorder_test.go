package kafka_test

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// After a crash, the relay retries an event whose dead letter was not stored. If Kafka accepted it then, it would follow its successors.
func TestPartitionWaitsUntilItsDeadLetterIsAcknowledged(t *testing.T) {
	t.Parallel()
	cl := newCluster(t, kfake.SeedTopics(1, "a", deadTopic))
	failuresLeft := 5 // of the dead letter; each is a chance to overtake it
	cl.ControlKey(int16(kmsg.Produce), func(req kmsg.Request) (kmsg.Response, error, bool) {
		cl.KeepControl()
		switch {
		case !producesTo(req, deadTopic) && holdsValue("000000")(req):
			return refusal(req, kerr.InvalidRecord.Code, 0), nil, true
		case failuresLeft > 0 && producesTo(req, "a"):
			t.Error("a later event was sent before the dead letter was acknowledged")
		case failuresLeft > 0:
			failuresLeft--
			response := refusal(req, kerr.NotEnoughReplicas.Code)
			response.Topics[0].Topic = deadTopic
			return response, nil, true
		}
		return nil, nil, false
	})
	src := newSource(messages("a", 3, 1)...)
	newRig(t, cl.withDeadLetters()).runAll(t, src)
	checkDeadLetters(t, cl, src, src.given[0])
}
