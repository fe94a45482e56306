package kafka_test

import (
	"flag"
	"runtime"
	"strconv"
	"testing"

	"go.uber.org/goleak"

	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
)

func TestMain(m *testing.M) {
	// These tests mostly wait for the producer's timers, so more of them run at once than a small machine has cores.
	// The command line is parsed later, and overrides this.
	if err := flag.Set("test.parallel", strconv.Itoa(max(8, runtime.GOMAXPROCS(0)))); err != nil {
		panic(err)
	}
	goleak.VerifyTestMain(kafkatest.WithShared(m))
}
