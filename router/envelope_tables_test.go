package router_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/router"
	"github.com/outbox-relay/outbox-relay/schema"
)

// Columns of the tables below, which differ in x and y.
var (
	xText    = schema.Column{Name: "x", TypeOID: 25, TypeMod: -1}
	xNotNull = schema.Column{Name: "x", TypeOID: 25, TypeMod: -1, NotNull: true}
	xDefault = schema.Column{Name: "x", TypeOID: 25, TypeMod: -1, Default: ptr("q")}
	yInt     = schema.Column{Name: "y", TypeOID: 23, TypeMod: -1}
)

func ptr(s string) *string { return &s }

// step is a row of a table that may differ from the one before.
type step struct {
	name    string
	columns []schema.Column // behind those of the reference table
	values  []string        // of columns
	fields  string          // of the schema, behind the payload's
	table   string          // whose name the schema has
	payload string
}

// TestEnvelopeOfTables: the first table's schema serves all tables whose values
// it takes. Recorded from Debezium 3.7.1 unless a step says otherwise.
func TestEnvelopeOfTables(t *testing.T) {
	t.Parallel()
	const (
		x = `,{"type":"string","optional":true,"field":"x"}`
		y = `,{"type":"int32","optional":true,"field":"y"}`
	)
	mood := schema.Column{Name: "x", TypeOID: 16500, TypeMod: -1, Type: &schema.TypeInfo{Name: "mood", Kind: 'e', Labels: []string{"sad"}}}
	cases := map[string][]step{
		"a semantic type is not looked at": {
			{"outbox", []schema.Column{xText, yInt}, []string{"x", "1"}, x + y, "outbox", `"x":"x","y":1`},
			{"outbox_1", []schema.Column{xText, yInt}, []string{"a", "1"}, x + y, "outbox", `"x":"a","y":1`},
			{"outbox_2", []schema.Column{{Name: "x", TypeOID: 2950, TypeMod: -1}, yInt}, []string{uuid, "2"}, x + y, "outbox", `"x":"` + uuid + `","y":2`},
			{"outbox_3", []schema.Column{xNotNull, {Name: "y", TypeOID: 23, TypeMod: -1, Default: ptr("7")}}, []string{"c", null}, x + y, "outbox", `"x":"c","y":null`}, // Debezium sends the default
			{"outbox_4", []schema.Column{mood}, []string{"sad"}, x + y, "outbox", `"x":"sad","y":null`},
			{"outbox_5", []schema.Column{yInt, {Name: "x", TypeOID: 1043, TypeMod: 7, Default: ptr("d")}}, []string{null, null}, x + y, "outbox", `"x":null,"y":null`}, // Debezium sends the default
			{"outbox_6", []schema.Column{xText, {Name: "y", TypeOID: 1082, TypeMod: -1}}, []string{"e", "2024-01-01"}, x + y, "outbox", `"x":"e","y":19723`},
			{"outbox_8", nil, nil, x + y, "outbox", `"x":null,"y":null`},
			{"outbox_1", []schema.Column{{Name: "x", TypeOID: 25, TypeMod: -1, NotNull: true, Default: ptr("dd")}}, []string{"b"}, x + y, "outbox", `"x":"b","y":null`},
		},
		"decimals of one scale, bytes and bits": {
			{"outbox", []schema.Column{{Name: "x", TypeOID: 1700, TypeMod: 10<<16 + 2 + 4}, {Name: "y", TypeOID: 17, TypeMod: -1}}, []string{"1.50", `\x01`},
				`,{"type":"bytes","optional":true,"name":"org.apache.kafka.connect.data.Decimal","version":1,"parameters":{"scale":"2","connect.decimal.precision":"10"},"field":"x"},{"type":"bytes","optional":true,"field":"y"}`,
				"outbox", `"x":"AJY=","y":"AQ=="`},
			{"outbox_1", []schema.Column{{Name: "x", TypeOID: 1700, TypeMod: 5<<16 + 2 + 4}}, []string{"1.25"},
				`,{"type":"bytes","optional":true,"name":"org.apache.kafka.connect.data.Decimal","version":1,"parameters":{"scale":"2","connect.decimal.precision":"10"},"field":"x"},{"type":"bytes","optional":true,"field":"y"}`,
				"outbox", `"x":"fQ==","y":null`},
			// Debezium fails: the scale is another one.
			{"outbox_2", []schema.Column{{Name: "x", TypeOID: 1700, TypeMod: 5<<16 + 3 + 4}}, []string{"1.250"},
				`,{"type":"bytes","optional":true,"name":"org.apache.kafka.connect.data.Decimal","version":1,"parameters":{"scale":"3","connect.decimal.precision":"5"},"field":"x"}`,
				"outbox_2", `"x":"BOI="`},
		},
		"arrays": {
			{"outbox", []schema.Column{{Name: "x", TypeOID: 1009, TypeMod: -1}}, []string{"{a}"},
				`,{"type":"array","items":{"type":"string","optional":true},"optional":true,"field":"x"}`, "outbox", `"x":["a"]`},
			{"outbox_1", []schema.Column{{Name: "x", TypeOID: 2951, TypeMod: -1}}, []string{"{" + uuid + "}"},
				`,{"type":"array","items":{"type":"string","optional":true},"optional":true,"field":"x"}`, "outbox", `"x":["` + uuid + `"]`},
			// Debezium fails: the elements are numbers.
			{"outbox_2", []schema.Column{{Name: "x", TypeOID: 1007, TypeMod: -1}}, []string{"{1}"},
				`,{"type":"array","items":{"type":"int32","optional":true},"optional":true,"field":"x"}`, "outbox_2", `"x":[1]`},
		},
		"nulls": {
			{"outbox", []schema.Column{xNotNull, yInt}, []string{"x", "1"}, `,{"type":"string","optional":false,"field":"x"}` + y, "outbox", `"x":"x","y":1`},
			// Debezium takes the first table's schema, and fails at the first NULL, or for want of the column.
			{"outbox_1", []schema.Column{xText, yInt}, []string{null, "1"}, x + y, "outbox_1", `"x":null,"y":1`},
			{"outbox_2", []schema.Column{yInt}, []string{"1"}, y, "outbox_2", `"y":1`},
		},
		"defaults": {
			{"outbox", []schema.Column{xDefault, yInt}, []string{"x", "1"}, `,{"type":"string","optional":true,"default":"q","field":"x"}` + y, "outbox", `"x":"x","y":1`},
			// Debezium sends the column's default "other", under the first table's schema.
			{"outbox_3", []schema.Column{{Name: "x", TypeOID: 25, TypeMod: -1, Default: ptr("other")}, yInt}, []string{null, null}, x + y, "outbox", `"x":null,"y":null`},
			// Debezium sends the first table's default "q" for both.
			{"outbox_1", []schema.Column{xText, yInt}, []string{null, "1"}, x + y, "outbox_1", `"x":null,"y":1`},
			{"outbox_2", []schema.Column{yInt}, []string{null}, y, "outbox_2", `"y":null`},
		},
	}
	for name, steps := range cases {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			e := newEnveloped(t, func(o *router.Options) {
				o.AdditionalPlacement, o.AdditionalMissing = "x:envelope,y:envelope", "ignore"
			})
			for _, s := range steps {
				rel := outbox(s.columns...)
				rel.Name = s.name
				e.want(e.bind(rel), row(append([]string{uuid, "all", "k", "T", "{}"}, s.values...)...),
					`{"schema":{"type":"struct","fields":[`+payloadField+s.fields+`],"optional":false,"name":"srv.public.`+s.table+`.all.Value"},"payload":{"payload":"{}",`+s.payload+`}}`)
			}
		})
	}
}

// TestEnvelopeVersionOfTables: with a version column a schema is remembered by
// the version alone (recorded).
func TestEnvelopeVersionOfTables(t *testing.T) {
	t.Parallel()
	version := schema.Column{Name: "version", TypeOID: 23, TypeMod: -1}
	text := outbox(version)
	text.Name, text.Columns[4].TypeOID = "outbox_2", 25
	required := outbox(version)
	required.Name, required.Columns[4] = "outbox_3", schema.Column{Name: "payload", TypeOID: 25, TypeMod: -1, NotNull: true}
	number := outbox(version)
	number.Name, number.Columns[4].TypeOID = "outbox_4", 23
	e := newEnveloped(t, func(o *router.Options) { o.EventSchemaVersion = "version" })
	plainField := strings.Replace(payloadField, `"name":"io.debezium.data.Json","version":1,`, "", 1)
	for i, s := range []struct {
		rel                  *schema.Relation
		version, field, name string
		payload, value       string
	}{
		{outbox(version), "1", payloadField, "outbox.k1", "{}", `"{}"`},
		{text, "1", payloadField, "outbox.k1", "{}", `"{}"`},
		{text, "2", plainField, "outbox_2.k3", "{}", `"{}"`},
		{outbox(version), "2", plainField, "outbox_2.k3", "{}", `"{}"`},
		{required, "2", plainField, "outbox_2.k3", "{}", `"{}"`},
		// Debezium fails: the value of version 2 is a text.
		{number, "2", `{"type":"int32","optional":true,"field":"payload"}`, "outbox_4.k6", "5", "5"},
	} {
		e.want(e.bind(s.rel), row(uuid, fmt.Sprintf("k%d", i+1), "k", "T", s.payload, s.version),
			`{"schema":{"type":"struct","fields":[`+s.field+`,`+typeField+`],"optional":false,"name":"srv.public.`+s.name+`.Value","version":`+s.version+`},"payload":{"payload":`+s.value+`,"eventType":"T"}}`)
	}
}

// TestExpandedEnvelopeOfTables: equal expanded payloads share a schema, whatever
// type the column has (recorded: expand-envelope of the differential test).
func TestExpandedEnvelopeOfTables(t *testing.T) {
	t.Parallel()
	e := newEnveloped(t, func(o *router.Options) { o.ExpandJSONPayload = true })
	names := []string{"outbox", "outbox_b", "outbox_t"}
	for i, oid := range []uint32{3802, 114, 25} {
		rel := outbox()
		rel.Name, rel.Columns[4].TypeOID = names[i], oid
		e.want(e.bind(rel), row(uuid, "all", "k", "T", `{"a": 1}`),
			`{"schema":{"type":"struct","fields":[{"type":"struct","fields":[{"type":"int32","optional":true,"field":"a"}],"optional":true,"name":"payload","field":"payload"},`+
				typeField+`],"optional":false,"name":"srv.public.outbox.all.Value"},"payload":{"payload":{"a":1},"eventType":"T"}}`)
	}
}
