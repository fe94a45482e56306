package router_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/outbox-relay/outbox-relay/router"
	"github.com/outbox-relay/outbox-relay/schema"
)

// routed routes messages and returns each as one line, or its error.
func routed(t *testing.T, change func(*router.Options), contents ...string) []string {
	t.Helper()
	o := router.DefaultOptions()
	o.TopicPrefix, o.ExpandMessages = "srv", true
	if change != nil {
		change(&o)
	}
	r, err := router.New(o)
	if err != nil {
		t.Fatal(err)
	}
	var rec router.Record
	var lines []string
	for _, content := range contents {
		if err := r.RouteMessage([]byte(content), now, &rec); err != nil {
			lines = append(lines, "error: "+err.Error())
			continue
		}
		line := fmt.Sprintf("%s/%d %d %s=%s", rec.Topic, rec.Partition, rec.Timestamp, rec.Key, rec.Value)
		for _, h := range rec.Headers {
			line += fmt.Sprintf(" %s:%s", h.Key, h.Value)
		}
		lines = append(lines, line)
	}
	return lines
}

// event is a message with a payload.
func event(payload string) string {
	return `{"id": 1, "aggregatetype": "a", "aggregateid": "k", "type": "T", "payload": ` + payload + `}`
}

// What Debezium makes of messages is compared byte for byte in test/compat; here are one of each sort, and the same
// shape again with other values.
func TestRouteMessage(t *testing.T) {
	t.Parallel()
	schemas := func(o *router.Options) {
		o.ValueConverter = schema.Converter{Name: "json", SchemasEnable: true}
		o.AdditionalPlacement, o.AdditionalMissing = "part:partition,type:header", "ignore"
		o.Context = []router.ContextHeader{{Key: "context", Value: "not for messages"}}
	}
	enveloped := func(o *router.Options) {
		o.ValueConverter = schema.Converter{Name: "json", SchemasEnable: true}
		o.AdditionalPlacement = "type:envelope"
	}
	tests := []struct {
		name     string
		change   func(*router.Options)
		contents []string
		want     []string
	}{
		{"a text, and again", nil, []string{event(`"x"`), strings.Replace(event(`"y"`), `"k"`, `"l"`, 1)}, []string{"outbox.event.a/-1 1556890294484 k=x id:1", "outbox.event.a/-1 1556890294484 l=y id:1"}},
		{"an object", nil, []string{event(`{"b": [1, 2], "n": null}`)}, []string{"outbox.event.a/-1 1556890294484 k=Struct{b=[1, 2]} id:1"}},
		{"an object with its schema", schemas, []string{strings.Replace(event(`{"b": true}`), `"id"`, `"part": 3, "id"`, 1)},
			[]string{`outbox.event.a/3 1556890294484 k={"schema":{"type":"struct","fields":[{"type":"boolean","optional":true,"field":"b"}],"optional":true,"name":"payload"},"payload":{"b":true}} id:1 type:T`}},
		{"an envelope is named by the routed value", enveloped, []string{event(`1`)},
			[]string{`outbox.event.a/-1 1556890294484 k={"schema":{"type":"struct","fields":[{"type":"int32","optional":true,"field":"payload"},{"type":"string","optional":true,"field":"type"}],"optional":false,"name":"a"},"payload":{"payload":1,"type":"T"}} id:1`}},
		{"an expanded text", func(o *router.Options) { o.ExpandJSONPayload = true }, []string{event(`"{\"c\": 1}"`)}, []string{"outbox.event.a/-1 1556890294484 k=Struct{c=1} id:1"}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			if diff := cmp.Diff(tt.want, routed(t, tt.change, tt.contents...)); diff != "" {
				t.Errorf("records (-want +got):\n%s", diff)
			}
		})
	}
}

func TestRouteMessageRefuses(t *testing.T) {
	t.Parallel()
	stamped := func(o *router.Options) { o.EventTimestamp = "at" }
	tests := []struct {
		name    string
		change  func(*router.Options)
		content string
		want    string
	}{
		{"nothing", nil, "", "not a JSON object"},
		{"a text", nil, `"x"`, "not a JSON object"},
		{"a blank before the object", nil, " " + event("1"), "not a JSON object"},
		{"an empty array", nil, "[]", "top-level"},
		{"half an object", nil, `{"id": 1`, "invalid JSON"},
		{"bytes that are no text", nil, "{\"id\": \"\xff\"}", "not UTF-8"},
		{"an array", nil, `[1]`, "top-level"},
		{"a mixed array", nil, event(`[1, "x"]`), "mixed-type"},
		{"no payload", nil, `{"id": 1, "aggregatetype": "a", "aggregateid": "k"}`, `has no column "payload"`},
		{"a null payload", nil, event("null"), `has no column "payload"`},
		{"a topic that is a number", nil, strings.Replace(event("1"), `"a"`, "5", 1), `column "aggregatetype" is of type int32`},
		{"a time", stamped, strings.Replace(event("1"), `"id"`, `"at": 1556890294484, "id"`, 1), "must be a timestamp"},
		{"a partition that is a text", func(o *router.Options) { o.AdditionalPlacement = "type:partition" }, event("1"), "must be an integer"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			if got := routed(t, tt.change, tt.content)[0]; !strings.HasPrefix(got, "error: ") || !strings.Contains(got, tt.want) {
				t.Errorf("got %s, want an error with %q", got, tt.want)
			}
		})
	}
}

func TestMessagePayloadKeepsItsJSON(t *testing.T) {
	t.Parallel()
	const (
		payload    = `{"items": [], "coupon": null, "total": 12.50, "prices": [10, 10.5], "": 123456789012345678901234567890}`
		jsonSchema = `{"schema":{"type":"string","optional":true,"name":"io.debezium.data.Json","version":1},"payload":`
	)
	for name, test := range map[string]struct {
		converter schema.Converter
		placement string
		content   string
		want      string
	}{
		"string":            {converter: stringConverter, content: event(payload), want: payload},
		"json":              {converter: jsonPlain, content: event(payload), want: payload},
		"binary":            {converter: schema.Converter{Name: "binary", Delegate: &jsonPlain}, content: event(payload), want: payload},
		"json envelope":     {converter: jsonPlain, placement: "type:envelope", content: event(payload), want: `{"payload":` + payload + `,"type":"T"}`},
		"json with schemas": {converter: schema.Converter{Name: "json", SchemasEnable: true}, content: event(`{"a": []}`), want: jsonSchema + `"{\"a\": []}"}`},
		"avro":              {converter: avroConverter, content: event(`[]`), want: "\x00\x00\x00\x00\x00\x02\x04[]"},
		"a number":          {converter: stringConverter, content: event(`12.50`), want: `12.50`},
		"a string":          {converter: stringConverter, content: event(`"a\"b"`), want: `a"b`},
		"a string as json":  {converter: jsonPlain, content: event(`"{}"`), want: `"{}"`},
		"null":              {converter: stringConverter, content: event(`null`), want: ``},
		"the last of two":   {converter: stringConverter, content: event(`{"a": 1}, "pay\u006coad" : [] , "z": 1`), want: `[]`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			got := routed(t, func(o *router.Options) {
				o.ExpandMessages, o.ValueConverter, o.AdditionalPlacement = false, test.converter, test.placement
			}, test.content, test.content)
			for _, line := range got {
				if !strings.HasSuffix(line, "="+test.want+" id:1") {
					t.Errorf("got %q, want the value %q", line, test.want)
				}
			}
		})
	}
	for content, want := range map[string]string{event(`{"a": }`): "invalid JSON", `[1]`: "top-level", `{"id": 1}`: "has no column"} {
		if got := routed(t, func(o *router.Options) { o.ExpandMessages = false }, content)[0]; !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want an error with %q", content, got, want)
		}
	}
}

// Messages and rows share the envelope's schemas, as they share one transform in Debezium.
func TestMessagesBesideRows(t *testing.T) {
	t.Parallel()
	o := router.DefaultOptions()
	o.TopicPrefix, o.AdditionalPlacement = "srv", "type:envelope"
	o.ValueConverter = schema.Converter{Name: "json", SchemasEnable: true}
	r, err := router.New(o)
	if err != nil {
		t.Fatal(err)
	}
	rel := outbox()
	rel.Columns[4].TypeOID, rel.Columns[3].NotNull = 25, false
	p, err := r.Bind(rel)
	if err != nil {
		t.Fatal(err)
	}
	var rec router.Record
	if err := p.Route(row(uuid, "b", "k", "T", "x"), now, &rec); err != nil {
		t.Fatal(err)
	}
	if err := r.RouteMessage([]byte(event(`"x"`)), now, &rec); err != nil {
		t.Fatal(err)
	}
	if want := `"name":"srv.public.outbox.b.Value"`; !strings.Contains(string(rec.Value), want) {
		t.Errorf("the message's envelope is %s, want the one that the row has left, %s", rec.Value, want)
	}
}
