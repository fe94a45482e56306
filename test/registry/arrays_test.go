package registry_test

import (
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
)

// By default, an array's elements become required once their fields differ, which is not BACKWARD compatible.
func (s *stand) testOptionalFieldInAnArray(t *testing.T) {
	const advice = "-debezium.compatibility 3.8"
	launch := func(options ...string) *proctest.Relay {
		return proctest.Launch(t, procs.Config{Args: append([]string{
			"-database.url", s.db.DSN, "-slot.name", "arrays", "-publication.name", "registry", "-slot.create",
			"-bootstrap.servers", strings.Join(s.brokers, ","), "-topic.creation.enable", "-route.topic.replacement", "${routedByValue}",
			"-table.expand.json.payload", "-value.converter", "avro", "-value.converter.schema.registry.url", "http://" + s.link.Addr() + confluent,
		}, options...)})
	}
	launch("-setup", "-slot.recover=false", "-snapshot.mode=no_data").MustEnd(t, 0)
	relay := launch("-snapshot.mode=no_data").Streaming(t)
	s.insert(t, "cart", "k", `{"items": [{"cents": 1}]}`)
	s.insert(t, "cart", "k", `{"items": [{"cents": 1}, {"cents": 2, "discount": 3}]}`)
	relay.MustEnd(t, 3, "SCHEMA_REFUSED", advice)

	relay = launch(strings.Fields(advice)...)
	s.arrives(t, "cart", `k {"items":[{"cents":1}]}`, `k {"items":[{"cents":1,"discount":null},{"cents":2,"discount":3}]}`)
	relay.Stop(t)
}
