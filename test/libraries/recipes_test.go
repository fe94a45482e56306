package libraries_test

import (
	"context"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/cloudevents/sdk-go/v2/binding/spec"
	"github.com/cloudevents/sdk-go/v2/event"
	"github.com/jackc/pgx/v5"
	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/outbox-relay/outbox-relay/outboxtest"
	"github.com/outbox-relay/outbox-relay/schema"
	"github.com/outbox-relay/outbox-relay/schema/outbox"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

var tracedEvents = outbox.Table{
	ContextHeaders: func(ctx context.Context, headers map[string]string) {
		otel.GetTextMapPropagator().Inject(ctx, propagation.MapCarrier(headers))
	},
}

func orderPaidCloudEvent(order string, data any) outbox.Event {
	id := outbox.NewID()
	return outbox.Event{
		ID: id, AggregateType: "order", AggregateID: order, Type: "OrderPaid", Payload: data,
		Headers: map[string]string{
			"ce_specversion": "1.0",
			"ce_id":          id,
			"ce_source":      "/shop/orders",
			"ce_type":        "com.example.order.paid",
			"ce_subject":     order,
			"ce_time":        time.Now().UTC().Format(time.RFC3339Nano),
			"content-type":   "application/json",
		},
	}
}

var protobufEvents = outbox.Table{Payload: outbox.Bytes}

func writeProtobuf(ctx context.Context, tx pgx.Tx, order string, message proto.Message) error {
	payload, err := proto.MarshalOptions{}.MarshalAppend([]byte{}, message) // never nil, which would be a tombstone
	if err != nil {
		return err
	}
	name := string(proto.MessageName(message))
	return protobufEvents.Write(ctx, tx, outbox.Event{
		AggregateType: "order", AggregateID: order, Type: name, Payload: payload,
		Headers: map[string]string{"content-type": "application/protobuf", "message-type": name},
	})
}

func TestManualShowsTheseRecipes(t *testing.T) {
	t.Parallel()
	manual, err := os.ReadFile("../../docs/go.md")
	must(t, err)
	source, err := os.ReadFile("recipes_test.go")
	must(t, err)
	recipes := regexp.MustCompile("(?s)<!-- recipe: (\\w+) -->\n```go\n(.*?)```").FindAllStringSubmatch(string(manual), -1)
	if len(recipes) != 3 {
		t.Errorf("found %d recipes, want 3", len(recipes))
	}
	for _, recipe := range recipes {
		if !strings.Contains(string(source), recipe[2]) {
			t.Errorf("the %s recipe differs from the code that is tested", recipe[1])
		}
	}
}

// begin returns a transaction on an outbox that has a headers column.
func begin(t *testing.T, moreDDL string) pgx.Tx {
	t.Helper()
	db := pgtest.NewDB(t)
	db.Exec(t, schema.DDL+"ALTER TABLE outbox ADD headers jsonb;"+moreDDL)
	tx, err := db.Connect(t).Begin(t.Context())
	must(t, err)
	return tx
}

func records(t *testing.T, tx pgx.Tx, valueConverter string, count int) []outboxtest.Record {
	t.Helper()
	all := outboxtest.Records(t, tx, map[string]string{"table.field.event.headers": "headers", "value.converter": valueConverter})
	if len(all) != count {
		t.Fatalf("got %v, want %d records", all, count)
	}
	return all
}

func TestOpenTelemetryRecipe(t *testing.T) {
	t.Parallel()
	otel.SetTextMapPropagator(propagation.TraceContext{})
	state, err := trace.ParseTraceState("vendor=a")
	must(t, err)
	writer := trace.NewSpanContext(trace.SpanContextConfig{TraceID: trace.TraceID{1}, SpanID: trace.SpanID{2}, TraceFlags: trace.FlagsSampled, TraceState: state})
	tx, paid := begin(t, ""), outbox.Event{AggregateType: "order", AggregateID: "42"}
	must(t, tracedEvents.Write(trace.ContextWithSpanContext(t.Context(), writer), tx, paid))
	must(t, tracedEvents.Write(t.Context(), tx, paid))

	sent := records(t, tx, "string", 2)
	carrier := propagation.MapCarrier{}
	for _, header := range sent[0].Headers {
		carrier[header.Key] = string(header.Value)
	}
	if consumer := trace.SpanContextFromContext(otel.GetTextMapPropagator().Extract(t.Context(), carrier)); !consumer.Equal(writer.WithRemote(true)) {
		t.Errorf("the consumer does not continue the writer's trace: %v", sent[0])
	}
	if len(sent[1].Headers) != 1 {
		t.Errorf("an event outside of a trace has more headers than its id: %v", sent[1])
	}
}

func TestCloudEventsRecipe(t *testing.T) {
	t.Parallel()
	tx := begin(t, "")
	must(t, outbox.Write(t.Context(), tx, orderPaidCloudEvent("42", map[string]int{"cents": 1250})))
	record := records(t, tx, "string", 1)[0]

	// This is how the SDK's Kafka binding maps headers to attributes.
	version := spec.WithPrefix("ce_").Version(record.Header("ce_specversion"))
	if version == nil {
		t.Fatalf("not a CloudEvent in binary mode: %v", record)
	}
	received := event.Event{Context: version.NewContext(), DataEncoded: record.Value}
	for _, header := range record.Headers {
		if strings.HasPrefix(header.Key, "ce_") {
			must(t, version.SetAttribute(received.Context, header.Key, string(header.Value)))
		}
	}
	received.SetDataContentType(record.Header("content-type"))
	must(t, received.Validate())
	var data struct{ Cents int }
	must(t, received.DataAs(&data))
	if received.ID() != record.Header("id") || received.Subject() != "42" || received.Time().IsZero() || data.Cents != 1250 {
		t.Errorf("got %v", received)
	}
}

func TestProtobufRecipe(t *testing.T) {
	t.Parallel()
	tx := begin(t, "ALTER TABLE outbox ALTER payload TYPE bytea USING NULL")
	messages := []proto.Message{wrapperspb.Bytes([]byte{0, 0xff, '\\', 'x'}), wrapperspb.Bytes(nil)}
	for _, message := range messages {
		must(t, writeProtobuf(t.Context(), tx, "42", message))
	}
	for i, record := range records(t, tx, "bytearray", len(messages)) {
		var received wrapperspb.BytesValue
		must(t, proto.Unmarshal(record.Value, &received))
		if !proto.Equal(&received, messages[i]) || record.Value == nil || record.Header("message-type") != "google.protobuf.BytesValue" {
			t.Errorf("got %v, want %v", record, messages[i])
		}
	}
}
