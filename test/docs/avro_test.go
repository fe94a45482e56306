package docs_test

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"reflect"
	"testing"

	"github.com/twmb/avro"
	"github.com/twmb/franz-go/pkg/sr"
	"github.com/twmb/franz-go/pkg/sr/srfake"

	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
)

// TestAvroExample follows docs/avro.md, and compares the registered schema and the record with those that it shows.
func TestAvroExample(t *testing.T) {
	const path, topic = "docs/avro.md", "outbox.event.order"
	g := follow(t, path, topic, topic)
	registry := srfake.New()
	t.Cleanup(registry.Close)
	g.env = append(g.env, "REGISTRY_URL="+registry.URL())
	g.blocks = append(read(t, "docs/getting-started.md").in("sh")[1:3:3], g.blocks...)
	g.next(t) // configuration
	g.next(t) // setup
	g.next(t) // relay
	g.next(t) // event
	record := kafkatest.Read(t, []string{g.brokers}, kafkatest.Count(1), topic)[0]
	g.stop(t)
	g.db.Exec(t, `SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE database = current_database()`)

	client, err := sr.NewClient(sr.URLs(registry.URL()))
	if err != nil {
		t.Fatal(err)
	}
	registered, err := client.SchemaByVersion(t.Context(), topic+"-value", 1)
	if err != nil {
		t.Fatal(err)
	}
	shown := read(t, path).in("json")
	sameJSON(t, registered.Schema.Schema, shown[0].text)
	if string(record.Key) != "42" || record.Value[0] != 0 || int(binary.BigEndian.Uint32(record.Value[1:])) != registered.ID {
		t.Fatalf("got key %q and value %q, want 42 and schema id %d", record.Key, record.Value, registered.ID)
	}
	codec, err := avro.Parse(registered.Schema.Schema)
	if err != nil {
		t.Fatal(err)
	}
	var value map[string]any
	if _, err := codec.Decode(record.Value[5:], &value); err != nil {
		t.Fatal(err)
	}
	decoded, err := codec.EncodeJSON(value)
	if err != nil {
		t.Fatal(err)
	}
	sameJSON(t, string(decoded), shown[1].text)
}

// sameJSON ignores whitespace and the order of object keys.
func sameJSON(t *testing.T, got, want string) {
	t.Helper()
	var a, b any
	if err := errors.Join(json.Unmarshal([]byte(got), &a), json.Unmarshal([]byte(want), &b)); err != nil || !reflect.DeepEqual(a, b) {
		t.Errorf("got %s, but the page shows %s (%v)", got, want, err)
	}
}
