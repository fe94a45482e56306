package router_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/outbox-relay/outbox-relay/router"
	"github.com/outbox-relay/outbox-relay/schema"
)

var simple = schema.Converter{Name: "simple"}

// record is a record with headers of the names; each header's value is its place.
func record(topic string, headers ...string) *router.Record {
	rec := &router.Record{Topic: topic, Partition: router.ByKey, Key: []byte("k"), Value: []byte("v"), Timestamp: 5}
	for i, h := range headers {
		rec.Headers = append(rec.Headers, router.Header{Key: h, Value: fmt.Append(nil, i)})
	}
	return rec
}

// line is a record's topic and headers.
func line(rec *router.Record) string {
	out := rec.Topic
	for _, h := range rec.Headers {
		if h.Value == nil {
			out += " " + h.Key + "=null"
			continue
		}
		out += fmt.Sprintf(" %s=%s", h.Key, h.Value)
	}
	return out
}

func TestTransforms(t *testing.T) {
	t.Parallel()
	tests := []struct{ chain, want string }{
		{"", "orders.v1 id=0 a=1 b=2 a=3"},
		{`[{"regex":"orders.*","replacement":"all","type":"RegexRouter"}]`, "all id=0 a=1 b=2 a=3"},
		{`[{"regex":"(.*)\\.v1","replacement":"$1-x","type":"RegexRouter"}]`, "orders-x id=0 a=1 b=2 a=3"},
		{`[{"regex":"orders","replacement":"x","type":"RegexRouter"}]`, "orders.v1 id=0 a=1 b=2 a=3"},
		{`[{"regex":"(?<t>\\w+)\\..*","replacement":"${t}","type":"RegexRouter"}]`, "orders id=0 a=1 b=2 a=3"},
		{`[{"headers":"id","type":"DropHeaders"}]`, "orders.v1 a=1 b=2 a=3"},
		{`[{"headers":"a,id","type":"DropHeaders"}]`, "orders.v1 b=2"},
		{`[{"headers":"a, b","type":"DropHeaders"}]`, "orders.v1 id=0"},
		{`[{"headers":"A","type":"DropHeaders"}]`, "orders.v1 id=0 a=1 b=2 a=3"},
		{`[{"header":"a","type":"InsertHeader","value.literal":"text"}]`, "orders.v1 id=0 a=1 b=2 a=3 a=text"},
		{`[{"header":"x (y)","type":"InsertHeader","value.literal":"\"q\", (1)"}]`, `orders.v1 id=0 a=1 b=2 a=3 x (y)="q", (1)`},
		{`[{"header":"n","type":"InsertHeader","value.literal":"007"}]`, "orders.v1 id=0 a=1 b=2 a=3 n=7"},
		{`[{"header":"n","type":"InsertHeader","value.literal":""}]`, "orders.v1 id=0 a=1 b=2 a=3 n="},
		{`[{"regex":".*","replacement":"x","type":"RegexRouter"},{"regex":"x","replacement":"y","type":"RegexRouter"}]`, "y id=0 a=1 b=2 a=3"},
		{`[{"headers":"a","type":"DropHeaders"},{"header":"a","type":"InsertHeader","value.literal":"new"}]`, "orders.v1 id=0 b=2 a=new"},
		{`[{"headers":"a","if.topic":"orders.*","type":"DropHeaders"}]`, "orders.v1 id=0 b=2"},
		{`[{"headers":"a","if.topic":"orders","type":"DropHeaders"}]`, "orders.v1 id=0 a=1 b=2 a=3"},
		{`[{"headers":"a","type":"DropHeaders","unless.topic":"orders"}]`, "orders.v1 id=0 b=2"},
		{`[{"headers":"a","type":"DropHeaders","unless.topic":"orders.v1"}]`, "orders.v1 id=0 a=1 b=2 a=3"},
		{`[{"regex":".*","replacement":"x","type":"RegexRouter"},{"headers":"a","if.topic":"x","type":"DropHeaders"}]`, "x id=0 b=2"},

		{"DropHeaders", "!write a list as"},
		{`{"type":"DropHeaders","headers":"a"}`, "!write a list as"},
		{`[{"type":"DropHeaders","headers":["a"]}]`, "!write a list as"},
		{`[{"headers":"","type":"DropHeaders"}]`, "!DropHeaders: headers is empty"},
		{`[{"header":"a","type":"DropHeaders"}]`, "!DropHeaders: unknown option header; the options are headers"},
		{`[{"regex":"x","type":"RegexRouter"}]`, "!RegexRouter: replacement is missing"},
		{`[{"regex":"x","replacement":"","type":"RegexRouter"}]`, "!a topic name is required"},
		{`[{"regex":"(","replacement":"x","type":"RegexRouter"}]`, "!regular expression"},
		{`[{"regex":"x","replacement":"$1","type":"RegexRouter"}]`, "!no group 1"},
		{`[{"headers":"a","if.topic":"(","type":"DropHeaders"}]`, "!regular expression"},
		{`[{"header":"","type":"InsertHeader","value.literal":"x"}]`, "!header is empty"},
		{`[{"header":"a","type":"InsertHeader","value.literal":"1.5"}]`, "!unsupported value.literal"},
		{`[{"condition":"x","type":"Filter"}]`, "!Filter: the supported transforms are RegexRouter, DropHeaders and InsertHeader"},
	}
	for _, test := range tests {
		t.Run(test.chain, func(t *testing.T) {
			t.Parallel()
			chain, err := router.ParseTransforms(simple, test.chain)
			if reason, fails := strings.CutPrefix(test.want, "!"); fails {
				if err == nil || !strings.Contains(err.Error(), reason) || !strings.HasPrefix(err.Error(), "-transforms.after: ") {
					t.Errorf("got %v, want %q", err, reason)
				}
				return
			}
			if err != nil {
				t.Fatal(err)
			}
			for range 2 { // the second time from memory
				rec := record("orders.v1", "id", "a", "b", "a")
				if err := chain.Apply(rec); err != nil {
					t.Fatal(err)
				}
				if got := line(rec); got != test.want {
					t.Errorf("got %q, want %q", got, test.want)
				}
				want := record("orders.v1", "id", "a", "b", "a")
				want.Topic, want.Headers, rec.Headers, want.Topic = "", nil, nil, rec.Topic
				if diff := cmp.Diff(fmt.Sprint(*want), fmt.Sprint(*rec)); diff != "" {
					t.Errorf("more than topic and headers changed: %s", diff)
				}
			}
		})
	}
}

// TestInsertedHeader has the bytes that Connect's converters make of a literal, by the type that Connect sees in it.
func TestInsertedHeader(t *testing.T) {
	t.Parallel()
	withSchema := schema.Converter{Name: "json", SchemasEnable: true}
	tests := []struct {
		literal      string
		simple, json string // ! for an error
	}{
		{"text", "text", `{"schema":{"type":"string","optional":false},"payload":"text"}`},
		{" a ", " a ", `{"schema":{"type":"string","optional":false},"payload":" a "}`},
		{"true", "true", `{"schema":{"type":"boolean","optional":false},"payload":true}`},
		{"TRUE", "TRUE", `{"schema":{"type":"string","optional":false},"payload":"TRUE"}`},
		{"127", "127", `{"schema":{"type":"int8","optional":false},"payload":127}`},
		{"-129", "-129", `{"schema":{"type":"int16","optional":false},"payload":-129}`},
		{"+70000", "70000", `{"schema":{"type":"int32","optional":false},"payload":70000}`},
		{"5000000000", "5000000000", `{"schema":{"type":"int64","optional":false},"payload":5000000000}`},
		{`"quoted"`, `"quoted"`, `{"schema":{"type":"string","optional":false},"payload":"\"quoted\""}`},
		{"v1", "v1", `{"schema":{"type":"string","optional":false},"payload":"v1"}`},
		{"null", "!", "!"}, {" null ", "!", "!"}, {"[a]", "!", "!"}, {"{a:1}", "!", "!"}, {"1.5", "!", "!"}, {"2024-01-01", "!", "!"}, {"10:30", "!", "!"}, {"99999999999999999999", "!", "!"}, {"-x", "!", "!"},
	}
	for _, test := range tests {
		t.Run(test.literal, func(t *testing.T) {
			t.Parallel()
			for _, c := range []struct {
				converter schema.Converter
				want      string
			}{{simple, test.simple}, {withSchema, test.json}} {
				chain, err := router.ParseTransforms(c.converter, fmt.Sprintf(`[{"type":"InsertHeader","header":"h","value.literal":%q}]`, test.literal))
				if err != nil {
					if c.want != "!" {
						t.Error(err)
					}
					continue
				}
				rec := record("t")
				if err := chain.Apply(rec); err != nil || string(rec.Headers[0].Value) != c.want {
					t.Errorf("%s: got %s, %v, want %s", c.converter.Name, rec.Headers[0].Value, err, c.want)
				}
			}
		})
	}
}
