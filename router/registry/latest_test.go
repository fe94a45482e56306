package registry_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/avro"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/outbox-relay/outbox-relay/router"
	"github.com/outbox-relay/outbox-relay/router/kafka"
	"github.com/outbox-relay/outbox-relay/router/registry"
	"github.com/outbox-relay/outbox-relay/schema"
)

func useLatest(c *registry.Config) { c.AutoRegister, c.UseLatest = false, true }

// encode converts a JSON value to Avro with an independent encoder.
func encode(t *testing.T, schemaText, value string) []byte {
	t.Helper()
	if schemaText == `"bytes"` { // Confluent's wire format omits the length.
		var raw string
		if err := json.Unmarshal([]byte(value), &raw); err != nil {
			t.Fatal(err)
		}
		return []byte(raw)
	}
	parsed, err := avro.Parse(schemaText)
	if err != nil {
		t.Fatal(err)
	}
	var tree any
	if err := parsed.DecodeJSON([]byte(value), &tree, avro.TaggedUnions()); err != nil {
		t.Fatal(err)
	}
	data, err := parsed.Encode(tree)
	if err != nil {
		t.Fatal(err)
	}
	return data
}

func avroMessage(t *testing.T, schemaText, value string) *kafka.Message {
	t.Helper()
	return &kafka.Message{Record: router.Record{
		Topic:       "a",
		Value:       append(make([]byte, schema.FrameSize), encode(t, schemaText, value)...),
		ValueSchema: &schema.Registered{Text: schemaText},
	}}
}

// record builds a record schema from pairs of field name and type.
func record(name string, fields ...string) string {
	var list []string
	for i := 0; i < len(fields); i += 2 {
		list = append(list, `{"name":"`+fields[i]+`","type":`+fields[i+1]+`}`)
	}
	return `{"type":"record","name":"` + name + `","fields":[` + strings.Join(list, ",") + `]}`
}

func nullable(schemaText string) string { return `["null",` + schemaText + `]` }

// expanded is the schema that the router derives from a nullable jsonb payload.
var expanded = nullable(record("payload", "id", nullable(`"string"`), "total", nullable(`"int"`)))

const (
	order    = `{"id":"o1","total":12}`
	statuses = `{"type":"enum","name":"Status","symbols":["NEW","PAID"]}`
)

func TestLatestVersionAcceptsValuesThatFit(t *testing.T) {
	for name, test := range map[string]struct{ from, value, to, want string }{
		"required fields":       {expanded, order, record("shop.Order", "total", `"long"`, "id", `"string"`), order},
		"extra field":           {expanded, order, record("Order", "id", `"string"`), `{"id":"o1"}`},
		"alias":                 {expanded, order, record("Order", "key", `"string","aliases":["id"]`), `{"key":"o1"}`},
		"absent nullable field": {expanded, order, record("Order", "id", `"string"`, "note", `["string","null"]`), `{"id":"o1","note":null}`},
		"default":               {expanded, order, record("Order", "id", `"string"`, "s", statuses+`,"default":"PAID"`), `{"id":"o1","s":"PAID"}`},
		"recursive type":        {expanded, order, record("a.Order", "id", `"string"`, "next", `["null","Order"],"default":null`), `{"id":"o1","next":null}`},
		"object as map":         {record("payload", "n", `"int"`), `{"n":1}`, `{"type":"map","values":"long"}`, `{"n":1}`},
		"union of records": {
			expanded, order,
			`[` + record("Deleted", "id", `"string"`) + `,` + record("payload", "id", `"string"`, "total", `"int"`) + `]`,
			`{"payload":` + order + `}`,
		},
		"nullable string":      {nullable(`"string"`), `"x"`, `"string"`, `"x"`},
		"enum":                 {`"string"`, `"PAID"`, statuses, `"PAID"`},
		"small long":           {`"long"`, `7`, `"int"`, `7`},
		"whole double":         {`"double"`, `7.0`, `"long"`, `7`},
		"double as float":      {`"double"`, `1.5`, `"float"`, `1.5`},
		"exact branch":         {`"int"`, `7`, `["double","int"]`, `{"int":7}`},
		"widened branch":       {`"long"`, `7`, `["int","double"]`, `{"double":7}`},
		"array":                {`{"type":"array","items":["null","int"]}`, `[1,2]`, `{"type":"array","items":"double"}`, `[1,2]`},
		"map":                  {`{"type":"map","values":["null","boolean"]}`, `{"a":true}`, `{"type":"map","values":"boolean"}`, `{"a":true}`},
		"to top-level bytes":   {nullable(`"bytes"`), `"abc"`, `"bytes"`, `"abc"`},
		"from top-level bytes": {`"bytes"`, `"abc"`, nullable(`"bytes"`), `"abc"`},
	} {
		t.Run(name, func(t *testing.T) {
			s := newStand(t, useLatest)
			s.register(t, "a-value", test.to)
			m := s.take(t, avroMessage(t, test.from, test.value))[0]
			if m.Refused != nil {
				t.Fatal(m.Refused.Detail)
			}
			if diff := cmp.Diff(encode(t, test.to, test.want), m.Value[schema.FrameSize:]); diff != "" {
				t.Error(diff)
			}
		})
	}
}

func TestLatestVersionRejectsValuesThatDoNotFit(t *testing.T) {
	const decimal = `{"type":"bytes","logicalType":"decimal","precision":9,"scale":`
	for want, test := range map[string]struct{ from, value, to string }{
		`field "total": cannot write null as int`: {expanded, `{"id":"secret","total":null}`, record("Order", "total", `"int"`)},
		`field "id": cannot write string as int`:  {expanded, `{"id":"secret","total":1}`, nullable(record("Order", "id", `"int"`))},
		`field "currency" is missing`:             {expanded, order, record("Order", "id", `"string"`, "currency", `"string"`)},
		"no field in common":                      {expanded, order, record("Order", "other", `["null","int"],"default":null`)},
		"several records":                         {expanded, order, `[` + record("A", "id", `"string"`) + `,` + record("B", "id", `"string"`) + `]`},
		"out of range":                            {`"long"`, `4000000000`, `"int"`},
		"not a whole number":                      {`"double"`, `12.5`, `"long"`},
		"not a symbol":                            {`"string"`, `"secret"`, statuses},
		"scale 2":                                 {record("A", "n", decimal+`2}`), `{"n":"a"}`, record("A", "n", decimal+`3}`)},
	} {
		s := newStand(t, useLatest)
		s.register(t, "a-value", test.to)
		got := s.take(t, avroMessage(t, test.from, test.value))[0].Refused
		if got == nil || !strings.Contains(got.Detail, want) || !strings.Contains(got.Detail, `"a-value"`) || strings.Contains(got.Detail, "secret") {
			t.Errorf("got %+v, want the subject and %q, without the value", got, want)
		}
	}
}

func TestRejectedValueDoesNotAffectTheNext(t *testing.T) {
	s := newStand(t, useLatest)
	s.register(t, "a-value", record("Order", "total", `"int"`))
	got := s.take(t, avroMessage(t, expanded, `{"id":"o1","total":null}`), avroMessage(t, expanded, order))
	if got[0].Refused == nil || got[1].Refused != nil {
		t.Errorf("rejections: %+v and %+v, want only the first", got[0].Refused, got[1].Refused)
	}
}

func TestLatestVersionResolvesReferences(t *testing.T) {
	s := newStand(t, useLatest)
	status := sr.SchemaReference{Name: "Status", Subject: "status", Version: 1}
	line := sr.SchemaReference{Name: "Line", Subject: "line", Version: 1}
	s.register(t, "status", statuses)
	s.register(t, "line", record("Line", "status", `"Status"`), status)
	s.register(t, "a-value", record("Order", "line", `"Line"`, "status", `"Status","default":"NEW"`), line, status)
	m := s.take(t, avroMessage(t, record("payload", "line", record("line", "status", `"string"`)), `{"line":{"status":"PAID"}}`))[0]
	if m.Refused != nil || string(m.Value[schema.FrameSize:]) != "\x02\x00" {
		t.Errorf("value %x, rejection %+v", m.Value, m.Refused)
	}
}
