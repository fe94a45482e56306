package router_test

import (
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/schema"
	"github.com/outbox-relay/outbox-relay/schema/avro"
)

func TestExpandedRecords(t *testing.T) {
	t.Parallel()
	pass, embed := format{converter: jsonPlain}, format{converter: jsonPlain, embed: true}
	for _, test := range []struct {
		name          string
		format        format
		variant       variant
		payload, want string
	}{
		{"exact numbers are normalized", pass, 0, `{"a":[1.500000000000000000,1e7,0.0e5]}`, `{"a":[1.5,1.0E7,0.0]}`},
		{"other numbers keep their digits", pass, 0, `{"a":[1.000000000000000001,-1e-400]}`, `{"a":[1.000000000000000001,-1e-400]}`},
		{"names collide", pass, withAvroNames, `{"a-b":1,"a_b":1}`, `"{\"a-b\":1,\"a_b\":1}"`},
		{"an omitted null does not collide", pass, withAvroNames, `{"a-b":null,"a_b":1}`, `{"a_b":1}`},
		{"an omitted array does not collide", pass, withAvroNames, `{"a-b":[],"c":2,"a_b":1,"a.b":[]}`, `{"c":2,"a_b":1}`},
		{"an empty array fills a sibling's field", pass, withAvroNames, `{"a":[{"b-c":[]},{"b-c":[1]}]}`, `{"a":[{"b_c":[]},{"b_c":[1]}]}`},
		{"types conflict in a later field", pass, 0, `{"a":[[{}],[{"b":1}],[{"b":true}]]}`, `"{\"a\":[[{}],[{\"b\":1}],[{\"b\":true}]]}"`},
		{"a nested null adds no field", pass, withNulls, `{"a":[[{}],[{"b":null}]]}`, `{"a":[[{}],[{}]]}`},
		{"embed mixed numbers", embed, 0, `{"a": [10, 10.5]}`, `{"a": [10, 10.5]}`},
		{"embed an array in an envelope", embed, inEnvelope, `[1]`, `{"payload":[1],"type":"Placed"}`},
		{"embed in a message", embed, asMessage | inEnvelope, `{"a": [10, 10.5]}`, `{"payload":{"a": [10, 10.5]},"type":"Placed"}`},
		{"embed expands what it can", embed, 0, `{"a": 1, "b": null}`, `{"a":1}`},
		{"embed quotes invalid JSON", embed, inEnvelope, `{},"type":1`, `{"payload":"{},\"type\":1","type":"Placed"}`},
	} {
		rec, err := test.variant.route(t, test.format, test.payload)
		if err != nil || string(rec.Value) != test.want {
			t.Errorf("%s: got %s, %v; want %s", test.name, rec.Value, err, test.want)
		}
	}
}

// A nested field must not change anything else in the schema, or a registry could reject it as incompatible.
func TestNestedFieldHasOneSchemaInEitherElement(t *testing.T) {
	t.Parallel()
	schemaOf := func(payload string) string {
		rec, err := variant(0).route(t, format{converter: avroConverter}, payload)
		if err != nil {
			t.Fatal(err)
		}
		return rec.ValueSchema.Text
	}
	want := schemaOf(`{"a":[{"p":{"x":1,"y":2}},{"p":{"x":1}}]}`)
	if got := schemaOf(`{"a":[{"p":{"x":1}},{"p":{"x":1,"y":2}}]}`); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func TestScrubbedNamesMustNotCollide(t *testing.T) {
	t.Parallel()
	scrubbing := format{converter: schema.Converter{Name: "avro", Format: avro.Format{ScrubInvalidNames: true}}}
	if _, err := variant(0).route(t, scrubbing, `{"a-b":1,"a_b":2}`); err == nil || !strings.Contains(err.Error(), "the same name") {
		t.Errorf("got %v, want an error about the names", err)
	}
}
