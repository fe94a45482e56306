package router_test

import (
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/google/go-cmp/cmp"

	"github.com/outbox-relay/outbox-relay/router"
	"github.com/outbox-relay/outbox-relay/schema"
)

// exception is a way in which the relay answers otherwise than Debezium on
// purpose. check asserts what happens instead.
type exception struct {
	why     string
	applies func(v *vector, s setup, debezium string) bool
	check   func(v *vector, got outcome) error
}

// better is the whole list; docs/compatibility.md explains it to users.
var better = []exception{
	{
		why: "an empty list of additional columns means none; Debezium does not start",
		applies: func(v *vector, _ setup, _ string) bool {
			list, set := v.Config["table.fields.additional.placement"]
			return set && list == ""
		},
		check: func(_ *vector, got outcome) error { return errors.Join(got.configErr, got.routeErr) },
	},
	{
		why: "an empty route.topic.replacement is refused at start; Debezium sends to a topic without a name, which no broker takes",
		applies: func(v *vector, _ setup, _ string) bool {
			return v.Expect.Error == "" && v.Expect.ConfigError == "" && v.Expect.Topic == "" && !v.Expect.Dropped
		},
		check: func(_ *vector, got outcome) error {
			if got.configErr == nil {
				return errors.New("it was accepted")
			}
			return nil
		},
	},
	{
		why: "a NULL id is refused: consumers could not recognise a repeat; Debezium sends a header without a value",
		applies: func(v *vector, s setup, _ string) bool {
			c := v.column(v.Config["table.field.event.id"])
			return c != nil && c.Text == nil && c.Default == nil && s.name != "binary_b64"
		},
		check: func(_ *vector, got outcome) error {
			var row *router.RowError
			if !errors.As(got.routeErr, &row) {
				return fmt.Errorf("got %v, want a RowError", got.err())
			}
			return nil
		},
	},
	{
		why: "bytea under the string converter is its bytes; Java prints java.nio.HeapByteBuffer[...] and loses them",
		applies: func(_ *vector, s setup, debezium string) bool {
			return s.name == "string" && strings.HasPrefix(debezium, "java.nio.HeapByteBuffer")
		},
		check: func(v *vector, got outcome) error {
			if err := got.err(); err != nil {
				return err
			}
			if want := *v.Expect.Value["binary_b64"]; b64(got.rec.Value) != want {
				return fmt.Errorf("value %s, want %s", b64(got.rec.Value), want)
			}
			return nil
		},
	},
	{
		why: "what has no stable text in Java (a byte[] prints its address) is refused by the string converter at start",
		applies: func(v *vector, s setup, _ string) bool {
			for _, made := range []map[string]*string{v.Expect.Key, v.Expect.Value} {
				if j := made["json_schema"]; j != nil && strings.Contains(*j, "VariableScaleDecimal") {
					return s.name == "string"
				}
			}
			return false
		},
		check: wantBindError,
	},
	{
		why: "binary without a delegate is refused at start for a payload that is not bytea; Debezium fails at the first row that has one",
		applies: func(v *vector, s setup, debezium string) bool {
			return s.name == "binary_b64" && debezium == "" && v.Expect.Error == "" && v.Expect.ConfigError == "" &&
				v.payload().PgType != "bytea" && v.Op != "u" && v.Op != "d"
		},
		check: wantBindError,
	},
	{
		why: "an expanded payload keeps every value; Debezium drops or rounds some",
		applies: func(v *vector, s setup, _ string) bool {
			want := v.lossless()
			return want != "" && s.name != "binary_b64" && !strings.Contains(*v.Expect.Value["json"], want)
		},
		check: func(v *vector, got outcome) error {
			// TestEveryValueOfThePayloadArrives decodes the other formats.
			asJSON := v.route(setup{keys: jsonPlain, values: jsonPlain, head: simpleConverter}, new(router.Record))
			if !strings.Contains(string(asJSON.rec.Value), v.lossless()) {
				return fmt.Errorf("value %s, want %s", asJSON.rec.Value, v.lossless())
			}
			return got.err()
		},
	},
}

// replacesNull reports whether Debezium has sent a column's default in place of a NULL.
func (v *vector) replacesNull() bool {
	return slices.Contains([]int{29, 141, 142, 143, 156, 157, 183}, v.N)
}

// compareNull requires the record that the row has in a table without the default, and that the row's lossy form gives
// Debezium's record.
func (v *vector) compareNull(s setup, got outcome) (problems []string) {
	lossy, withoutDefault := *v, *v
	lossy.lossy = true
	problems = lossy.compare(s, lossy.route(s, new(router.Record)))

	withoutDefault.Columns = slices.Clone(v.Columns)
	for i, column := range v.Columns {
		if column.Text == nil {
			withoutDefault.Columns[i].Default = nil
		}
	}
	want := withoutDefault.route(s, new(router.Record))
	if got.bindErr != nil && want.bindErr != nil { // Debezium fails too, as the comparison above has required
		return problems
	}
	if err := errors.Join(got.err(), want.err()); err != nil {
		return append(problems, err.Error())
	}
	if diff := cmp.Diff(readable(want.rec), readable(got.rec)); diff != "" {
		problems = append(problems, "the NULL is not sent as null (-want +got):\n"+diff)
	}
	return problems
}

// readable returns the key, the value and the headers. Avro is decoded, because a default changes the order of a union.
func readable(rec *router.Record) []string {
	decoded := func(data []byte, s *schema.Registered) string {
		if data == nil || s == nil {
			return fmt.Sprint(orNil(text(data, false)))
		}
		tree, err := avroTree(avroText(data, s))
		if err != nil {
			return err.Error()
		}
		_, value, _ := strings.Cut(*tree, `,"value":`)
		return value
	}
	return []string{decoded(rec.Key, rec.KeySchema), decoded(rec.Value, rec.ValueSchema), fmt.Sprint(headerTexts(rec.Headers))}
}

// lossless returns the relay's JSON for a payload that Debezium damages, or else "".
func (v *vector) lossless() string {
	payload := v.payload().Text
	if payload == nil || v.Config["table.expand.json.payload"] != "true" {
		return ""
	}
	if v.Config["field.name.adjustment.mode"] == "avro" {
		return map[string]string{
			`{"a.b":1,"c$":2,"ok":3,"1x":4}`: `{"a_b":1,"c_":2,"ok":3,"_1x":4}`,
			`{"order-id":"42","ok":1}`:       `{"order_id":"42","ok":1}`,
		}[*payload]
	}
	return map[string]string{
		`{"a":1}{"b":2}`:                      `"{\"a\":1}{\"b\":2}"`,
		`{"a":1E400}`:                         `{"a":1E400}`,
		`{"a":123456789.123456789012}`:        `{"a":123456789.123456789012}`,
		`{"a":[{"p":{"x":1}},{"p":{"y":2}}]}`: `{"a":[{"p":{"x":1,"y":null}},{"p":{"x":null,"y":2}}]}`,
		`{"a":[[{"p":1}],[{"q":2}]]}`:         `{"a":[[{"p":1,"q":null}],[{"p":null,"q":2}]]}`,
	}[*payload]
}

// betterFor finds the exception for a vector under some converters, if any.
func betterFor(v *vector, s setup) *exception {
	debezium := v.Expect.Error + v.Expect.ConfigError
	for _, name := range []string{s.name, s.name + "_error"} {
		if text := v.Expect.Value[name]; text != nil {
			debezium += *text
		}
	}
	for i := range better {
		if better[i].applies(v, s, debezium) {
			return &better[i]
		}
	}
	return nil
}

func wantBindError(_ *vector, got outcome) error {
	if got.bindErr == nil {
		return fmt.Errorf("got %v, want an error from Bind", got.err())
	}
	return nil
}

// column finds a column by name, nil if there is none.
func (v *vector) column(name string) *vectorColumn {
	for i := range v.Columns {
		if v.Columns[i].Name == name {
			return &v.Columns[i]
		}
	}
	return nil
}

func (v *vector) payload() *vectorColumn {
	name := "payload"
	if p, set := v.Config["table.field.event.payload"]; set {
		name = p
	}
	if c := v.column(name); c != nil {
		return c
	}
	return &vectorColumn{}
}

func b64(b []byte) string { return base64.StdEncoding.EncodeToString(b) }
