package pipeline_test

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/engine/pipeline"
	"github.com/outbox-relay/outbox-relay/internal/kafka/receipt"
	"github.com/outbox-relay/outbox-relay/replication"
	"github.com/outbox-relay/outbox-relay/router"
	"github.com/outbox-relay/outbox-relay/schema"
)

func TestReceiptOfAnEnvelopeDependsOnlyOnItsOwnRow(t *testing.T) {
	t.Parallel()
	checkEnvelopeReceipts(t, func(f *fixture, id, aggregateType, eventType, payload string) error {
		return f.Insert(f.table, row(id, aggregateType, "k", eventType, payload))
	})
}

func TestReceiptOfAnEnvelopeDependsOnlyOnItsOwnMessage(t *testing.T) {
	t.Parallel()
	checkEnvelopeReceipts(t, func(f *fixture, id, aggregateType, eventType, payload string) error {
		const content = `{"id": %q, "aggregatetype": %q, "aggregateid": "k", "type": %q, "payload": %q}`
		return f.Message(replication.Message{Prefix: "outbox", Content: fmt.Appendf(nil, content, id, aggregateType, eventType, payload)})
	})
}

// An envelope's schema is named after the first event that a process sees, so a replay can have another value.
func checkEnvelopeReceipts(t *testing.T, send func(f *fixture, id, aggregateType, eventType, payload string) error) {
	t.Helper()
	routing := router.DefaultOptions()
	routing.TopicPrefix, routing.AdditionalPlacement = "shop", "type:envelope"
	routing.ValueConverter = schema.Converter{Name: "json", SchemasEnable: true}
	routeAfter := func(firstAggregateType, eventType, payload string) ([]byte, receipt.Fingerprint) {
		options, err := pipeline.Options{}.WithRouting(routing)
		must(t, err)
		f := newFixtureWithFeed(t, pipeline.Feed{Receipts: true}, options)
		f.begin(t)
		must(t, send(f, "1", firstAggregateType, "T", "{}"))
		must(t, send(f, "2", "order", eventType, payload))
		m := f.commit(t)[1]
		return m.Value, receipt.NewHasher("cluster", "").Sum(&receipt.Event{Origin: m.Origin, Record: &m.Record})
	}
	originalValue, original := routeAfter("order", "Paid", "{}")
	replayedValue, replayed := routeAfter("customer", "Paid", "{}")
	if bytes.Equal(originalValue, replayedValue) {
		t.Fatalf("the test needs two different values, but both are %s", originalValue)
	}
	if replayed != original {
		t.Error("the replay would be sent again")
	}
	if _, other := routeAfter("order", "Canceled", "{}"); other == original {
		t.Error("an event of another type would be skipped")
	}
	if _, other := routeAfter("order", "Paid", "[]"); other == original {
		t.Error("an event with another payload would be skipped")
	}
}
