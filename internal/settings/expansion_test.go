package settings

import (
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/router"
)

func TestEmbedRequiresJSONWithoutSchemas(t *testing.T) {
	t.Parallel()
	for _, converter := range []string{"string", "json", "bytearray", "binary", "avro -value.converter.schema.registry.url=http://127.0.0.1:1"} {
		set, _ := Declare("test")
		err := set.Parse(strings.Fields("-bootstrap.servers=kafka:9092 -expand.json.failure=embed -value.converter="+converter), nil)
		if err == nil || !strings.Contains(err.Error(), "embed requires -value.converter json and -value.converter.schemas.enable=false") {
			t.Errorf("%s: got %v", converter, err)
		}
	}
}

func TestExpansionOptionsReachTheRouter(t *testing.T) {
	t.Parallel()
	const message = `{"id": "1", "aggregatetype": "order", "aggregateid": "1", "payload": {"a": [[], [1]]}}`
	for option, want := range map[string]string{
		"-debezium.compatibility=3.7": "", // it has no schema for this payload
		"-debezium.compatibility=3.8": `{"a":[[],[1]]}`,
		"-expand.json.failure=embed":  `{"a": [[], [1]]}`,
	} {
		routing, err := parsed(t, "-value.converter=json", "-value.converter.schemas.enable=false", "-message.fields.null.include=false", option).Routing()
		if err != nil {
			t.Fatal(err)
		}
		var rec router.Record
		if err := routing.Router.RouteMessage([]byte(message), 0, &rec); string(rec.Value) != want || (err != nil) != (want == "") {
			t.Errorf("%s: got %s, %v; want %s", option, rec.Value, err, want)
		}
	}
}

func TestMessagePayloadIsExpandedOnlyOnRequest(t *testing.T) {
	t.Parallel()
	const (
		payload  = `{"a": 1, "b": null, "c": []}`
		message  = `{"id": "1", "aggregatetype": "order", "aggregateid": "1", "payload": ` + payload + `}`
		expanded = "Struct{a=1}"
	)
	for options, want := range map[string]string{
		"":                                   payload,
		"-topic.prefix=shop":                 payload,
		"-table.expand.json.payload":         expanded,
		"-message.fields.null.include=false": expanded,
		"-topic.prefix=shop -extended.headers.enabled=true": expanded, // as in every file that -config.print has made of a connector
	} {
		routing, err := parsed(t, strings.Fields(options)...).Routing()
		if err != nil {
			t.Fatal(err)
		}
		var rec router.Record
		if err := routing.Router.RouteMessage([]byte(message), 0, &rec); err != nil || string(rec.Value) != want {
			t.Errorf("%q: got %s, %v; want %s", options, rec.Value, err, want)
		}
	}
}
