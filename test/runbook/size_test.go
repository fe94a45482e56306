package runbook_test

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/base/shell"
	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkaserver"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
)

var topicInError = regexp.MustCompile(`topic "([^"]+)"`)

// The event exceeds the default limits of both the relay and the broker, even when it is compressed.
func testRaiseSizeLimits(t *testing.T, s *section) {
	const incompressible = `(SELECT string_agg(md5(n::text), '') FROM generate_series(1, 100000) n)`
	o := newOperator(t, s, deployment.Config{})
	o.Exec(strings.Replace(o.eventSQL("large", 1, 0), "repeat('x', 0)", incompressible, 1))
	later := o.writeOverlapping("large", 2)
	o.relay.MustEnd(t, exitOperator, "RECORD_TOO_LARGE")

	jars, err := kafkaserver.Fetch(o.Context())
	o.must(err)
	o.variables += `kafka-configs.sh() { java -XX:TieredStopAtLevel=1 -cp ` + shell.Quote(filepath.Join(jars, "*")) +
		` org.apache.kafka.tools.ConfigCommand "$@"; }` + "\n"
	o.set("BROKERS", kafkatest.Shared(t).Bootstrap())
	o.set("TOPIC", topicInError.FindStringSubmatch(o.lastError())[1])
	o.next()
	o.relay = o.Relay().Streaming(t)
	o.awaitEvent(later)
	o.RequireDelivered()
	o.requireVersions("large", 1, 2, 3)
}
