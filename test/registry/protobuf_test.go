package registry_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/outbox-relay/outbox-relay/schema"
	"github.com/outbox-relay/outbox-relay/schema/outbox"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
)

// lookUpSchemaID runs once at startup, so that no transaction waits for the registry.
func lookUpSchemaID(ctx context.Context, registry *sr.Client, topic, protoFile string) (int, error) {
	found, err := registry.LookupSchema(ctx, topic+"-value", sr.Schema{Type: sr.TypeProtobuf, Schema: protoFile})
	return found.ID, err
}

// framedPayload returns the schema's id, the message's position in its .proto file, and the message.
func framedPayload(schemaID int, message proto.Message) ([]byte, error) {
	var position []int
	for d := protoreflect.Descriptor(message.ProtoReflect().Descriptor()); d.Parent() != nil; d = d.Parent() {
		position = slices.Insert(position, 0, d.Index())
	}
	frame, err := new(sr.ConfluentHeader).AppendEncode(nil, schemaID, position)
	if err != nil {
		return nil, err
	}
	return proto.MarshalOptions{}.MarshalAppend(frame, message)
}

func TestManualShowsTheProtobufRecipe(t *testing.T) {
	t.Parallel()
	manual, err := os.ReadFile("../../docs/avro.md")
	must(t, err)
	source, err := os.ReadFile("protobuf_test.go")
	must(t, err)
	if recipe := regexp.MustCompile("(?s)```go\n(.*?)```").FindSubmatch(manual); recipe == nil || !bytes.Contains(source, recipe[1]) {
		t.Error("the recipe differs from the code that is tested")
	}
}

// testProtobufRecipe compares the records with Confluent's wire format, byte by byte.
func (s *stand) testProtobufRecipe(t *testing.T) {
	const (
		topic = "outbox.event.amount"
		// The first messages of wrappers.proto, in their order.
		protoFile = `syntax = "proto3"; package shop;
			message DoubleValue { double value = 1; } message FloatValue { float value = 1; } message Int64Value { int64 value = 1; }`
	)
	registered, err := s.schemas.RegisterSchema(t.Context(), topic+"-value", sr.Schema{Type: sr.TypeProtobuf, Schema: protoFile}, -1, -1)
	must(t, err)
	db := pgtest.NewDB(t)
	db.Exec(t, schema.DDL+"ALTER TABLE outbox ALTER payload TYPE bytea USING NULL")
	proctest.SetUp(t, "-database.url", db.DSN, "-slot.name", "protobuf", "-publication.name", "protobuf", "-value.converter", "bytearray")
	relay := proctest.Launch(t, procs.Config{Args: []string{
		"-database.url", db.DSN, "-slot.name", "protobuf", "-publication.name", "protobuf",
		"-bootstrap.servers", strings.Join(s.brokers, ","), "-topic.creation.enable", "-value.converter", "bytearray",
	}}).Streaming(t)

	id, err := lookUpSchemaID(t.Context(), s.schemas, topic, protoFile)
	must(t, err)
	tx, err := db.Connect(t).Begin(t.Context())
	must(t, err)
	events := outbox.Table{Payload: outbox.Bytes}
	for _, message := range []proto.Message{wrapperspb.Double(0), wrapperspb.Int64(150)} {
		payload, err := framedPayload(id, message)
		must(t, err)
		must(t, events.Write(t.Context(), tx, outbox.Event{AggregateType: "amount", AggregateID: "42", Payload: payload}))
	}
	must(t, tx.Commit(t.Context()))
	db.AwaitConfirmed(t, "protobuf", relay.Done())

	frame := binary.BigEndian.AppendUint32([]byte{0}, uint32(registered))
	want := [][]byte{
		slices.Concat(frame, []byte{0}),                           // the first message, which is empty
		slices.Concat(frame, []byte{2, 4}, []byte{8, 0x96, 0x01}), // one index of 2, in zigzag encoding; field 1 is 150
	}
	for i, record := range kafkatest.Read(t, s.brokers, kafkatest.Count(len(want)), topic) {
		if !bytes.Equal(record.Value, want[i]) {
			t.Errorf("record %d is %x, want %x", i, record.Value, want[i])
		}
	}
	relay.Stop(t)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
