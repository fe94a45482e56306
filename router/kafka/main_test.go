package kafka_test

import (
	"testing"

	"go.uber.org/goleak"

	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(kafkatest.WithShared(m)) }
