package router_test

import (
	"cmp"
	"errors"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/router"
	"github.com/outbox-relay/outbox-relay/schema"
)

// routeColumn routes a row whose envelope has one more column, x. It returns the plan and the row too.
func routeColumn(t *testing.T, converter schema.Converter, column schema.Column, value string) (*router.Plan, []schema.Datum, *router.Record, error) {
	t.Helper()
	o := router.DefaultOptions()
	o.TopicPrefix, o.ValueConverter, o.AdditionalPlacement = "srv", converter, "x:envelope,x:header"
	r, err := router.New(o)
	if err != nil {
		t.Fatal(err)
	}
	column.Name, column.TypeMod = "x", cmp.Or(column.TypeMod, -1)
	p, err := r.Bind(outbox(column))
	if err != nil {
		t.Fatal(err)
	}
	values, rec := row(uuid, "a", "k", "T", "{}", value), new(router.Record)
	return p, values, rec, p.Route(values, now, rec)
}

func TestRecordHoldsWhatTheRowHolds(t *testing.T) {
	t.Parallel()
	const (
		int4, text, int4Array, numericArray, tsvectorArray = 23, 25, 1007, 1231, 3643
		optionalInt                                        = `{"type":"int32","optional":true}`
	)
	decimal := schema.Column{TypeOID: 1700, TypeMod: 10<<16 + 2 + 4}
	decimalWithDefault := decimal
	decimalWithDefault.Default = ptr("0.00")
	for name, test := range map[string]struct {
		column     schema.Column
		value      string
		json       string // "" if the event is undeliverable in every format
		jsonSchema string
		avro       bool   // Avro can hold the value
		debezium   string // its JSON, if that differs
	}{
		"a value beside a default": {
			column: schema.Column{TypeOID: int4, Default: ptr("7")}, value: "1",
			json: `1`, jsonSchema: `{"type":"int32","optional":true,"default":7,`, avro: true,
		},
		"NULL without a default": {
			column: schema.Column{TypeOID: int4}, value: null,
			json: `null`, jsonSchema: `{"type":"int32","optional":true,`, avro: true,
		},
		"NULL beside a default": {
			column: schema.Column{TypeOID: text, Default: ptr("acme")}, value: null,
			json: `null`, jsonSchema: `{"type":"string","optional":true,`, avro: true, debezium: `"acme"`,
		},
		"NULL from before NOT NULL": {
			column: schema.Column{TypeOID: int4, NotNull: true, Default: ptr("7")}, value: null,
			json: `null`, jsonSchema: `{"type":"int32","optional":true,`, debezium: `7`,
		},
		"one dimension": {
			column: schema.Column{TypeOID: int4Array}, value: "{1,NULL}",
			json: `[1,null]`, jsonSchema: `{"type":"array","items":` + optionalInt + `,"optional":true,`, avro: true,
		},
		"two dimensions": {
			column: schema.Column{TypeOID: int4Array}, value: "{{1,2},{3,NULL}}",
			json: `[[1,2],[3,null]]`, debezium: `[null,null]`,
			jsonSchema: `{"type":"array","items":{"type":"array","items":` + optionalInt + `,"optional":true},"optional":true,`,
		},
		"null among required elements": {
			column: schema.Column{TypeOID: tsvectorArray}, value: "{a,NULL}",
			json: `["a",null]`, debezium: `null`,
			jsonSchema: `{"type":"array","items":{"type":"string","optional":true,"name":"io.debezium.data.Tsvector","version":1},"optional":true,`,
		},
		"NaN":                  {column: decimal, value: "NaN", debezium: `null`},
		"NaN beside a default": {column: decimalWithDefault, value: "NaN", debezium: `"AA=="`},
		"NaN in an array":      {column: schema.Column{TypeOID: numericArray}, value: "{NaN,1}", debezium: `[null,{"scale":0,"value":"AQ=="}]`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			undeliverable := func(err error) bool { return errors.As(err, new(*router.RowError)) }
			p, values, rec, err := routeColumn(t, jsonPlain, test.column, test.value)
			switch {
			case test.json == "" && !undeliverable(err):
				t.Errorf("got %s, %v; want a RowError", rec.Value, err)
			case test.json != "" && string(rec.Value) != `{"payload":"{}","x":`+test.json+`}`:
				t.Errorf("got %s, %v; want x to be %s", rec.Value, err, test.json)
			case test.json != "" && (rec.Header("x").Value == nil) != (test.json == "null"):
				t.Errorf("the header is %q", rec.Header("x").Value)
			}

			switch lossy := p.LossyRow(values); {
			case (lossy == nil) != (test.debezium == ""):
				t.Errorf("the lossy row is %v", lossy)
			case lossy != nil:
				if err := p.Route(lossy, now, rec); string(rec.Value) != `{"payload":"{}","x":`+test.debezium+`}` {
					t.Errorf("the lossy record is %s, %v; want x to be %s", rec.Value, err, test.debezium)
				}
			}

			_, _, rec, err = routeColumn(t, jsonSchema, test.column, test.value)
			if got := string(rec.Value); test.json != "" && (!strings.Contains(got, test.jsonSchema+`"field":"x"}`) || !strings.HasSuffix(got, `"x":`+test.json+`}}`)) {
				t.Errorf("with schemas: got %s, %v", got, err)
			}

			_, _, rec, err = routeColumn(t, avroConverter, test.column, test.value)
			if undeliverable(err) == test.avro {
				t.Fatalf("Avro: got %q, %v", rec.Value, err)
			}
			if got := readable(rec)[1]; test.avro && (test.json == "null") != strings.Contains(got, `"x":null`) {
				t.Errorf("Avro: got %s", got)
			}
		})
	}
}
