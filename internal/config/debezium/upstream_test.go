package debezium_test

import (
	"os"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/config/debezium"
)

// testdata/names-3.8.0.txt lists the ConfigDef names of Debezium 3.8.0 and Kafka 4.3.1, and the
// PGProperty names of the JDBC driver 42.7.13.
func TestNoUpstreamOptionIsReportedAsIgnored(t *testing.T) {
	t.Parallel()
	content, err := os.ReadFile("testdata/names-3.8.0.txt")
	if err != nil {
		t.Fatal(err)
	}
	prefixes := map[string]string{"producer": "producer.override.", "router": "transforms.outbox.", "json": "value.converter.", "driver": "database."}
	options, worker := []string{"value.converter", "JsonConverter"}, "group.id=connect\n"
	for line := range strings.Lines(string(content)) {
		scope, name, _ := strings.Cut(strings.TrimSpace(line), " ")
		switch key := prefixes[scope] + name; {
		case name == "heartbeat.topics.prefix": // still declared, but only the unused TopicSelector reads it
		case scope == "worker":
			worker += name + "=x\n"
		case !strings.Contains(base, quote(key)):
			options = append(options, key, "x")
		}
	}
	res := debezium.Import(files(with(options...), worker))
	if len(options) < 600 || len(res.Flags) < 50 {
		t.Fatalf("only %d options were imported as %d flags", len(options)/2, len(res.Flags))
	}
	for _, ignored := range res.Ignored {
		t.Error(ignored)
	}
}
