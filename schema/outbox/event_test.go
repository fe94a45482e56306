package outbox_test

import (
	"encoding/json"
	"errors"
	"math"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/schema"
	"github.com/outbox-relay/outbox-relay/schema/outbox"
)

// good is an event that nothing is wrong with.
func good() outbox.Event {
	return outbox.Event{AggregateType: "Order", AggregateID: "42", Type: "OrderPaid", Payload: json.RawMessage(`{"cents": 1250}`)}
}

// bad is good with one change.
func bad(change func(e *outbox.Event)) outbox.Event {
	e := good()
	change(&e)
	return e
}

// refused is a pgx.Tx that must not be used.
type refused struct{ pgx.Tx }

func TestInvalidEventsAreRefused(t *testing.T) {
	t.Parallel()
	keyed := outbox.Table{Sequence: "sequence"}
	counted := outbox.Table{Sequence: "sequence", Counters: "outbox_sequence"}
	large := strings.Repeat("x", outbox.DefaultMaxBytes)
	columns := schema.DefaultColumns()
	columns.Key = ""
	tests := []struct {
		name  string
		table outbox.Table
		event outbox.Event
		want  string
	}{
		{"no aggregate type", outbox.Table{}, bad(func(e *outbox.Event) { e.AggregateType = " " }), "aggregate type is empty; it selects the topic"},
		{"topic with a blank", outbox.Table{}, bad(func(e *outbox.Event) { e.AggregateType = "My Order" }), `gives the invalid topic name "outbox.event.My Order"`},
		{"topic with a letter beyond ASCII", outbox.Table{}, bad(func(e *outbox.Event) { e.AggregateType = "Straße" }), `"outbox.event.Straße"`},
		{"topic with a line break", outbox.Table{}, bad(func(e *outbox.Event) { e.AggregateType = "Order\n" }), `"outbox.event.Order\n"`},
		{"topic too long", outbox.Table{}, bad(func(e *outbox.Event) { e.AggregateType = strings.Repeat("a", 249-len("outbox.event.")+1) }), "at most 249"},
		{"topic .. by a rule", outbox.Table{Topic: func(string) string { return ".." }}, good(), `topic name ".."`},
		{"no key", outbox.Table{}, bad(func(e *outbox.Event) { e.AggregateID = "" }), "aggregate id is empty; it is the record key"},
		{"not marshalable", outbox.Table{}, bad(func(e *outbox.Event) { e.Payload = math.NaN() }), "cannot marshal the payload: json: unsupported value"},
		{"text of another type", outbox.Table{Payload: outbox.Text}, bad(func(e *outbox.Event) { e.Payload = 1 }), "a int; a column that is not JSON takes string"},
		{"bytes of another type", outbox.Table{Payload: outbox.Bytes}, bad(func(e *outbox.Event) { e.Payload = 1 }), "a int; a column that is not JSON takes string"},
		{"too large", outbox.Table{}, bad(func(e *outbox.Event) { e.Payload = large }), "its size is 1044484 bytes, more than 1044480; store the payload elsewhere"},
		{"too large as jsonb prints it", outbox.Table{MaxBytes: 20}, bad(func(e *outbox.Event) { e.Payload = []byte(`{"a":1,"b":",\\\""}`) }), "its size is 25 bytes, more than 20"},
		{"too large with its key", outbox.Table{Payload: outbox.Bytes, MaxBytes: 4}, bad(func(e *outbox.Event) { e.Payload = "abc" }), "its size is 5 bytes, more than 4"},
		{"sequence without a column", outbox.Table{}, bad(func(e *outbox.Event) { e.Sequence = 1 }), "sequence 1, but Table.Sequence is empty"},
		{"no sequence", keyed, good(), "sequence 0; set one above 0"},
		{"sequence that is counted", counted, bad(func(e *outbox.Event) { e.Sequence = 1 }), "sequence 1, but the counter table outbox_sequence assigns"},
		{"extra value", outbox.Table{}, bad(func(e *outbox.Event) { e.Extra = []any{1} }), "1 extra values for the 0 extra columns"},
		{"extra value missing", outbox.Table{Extra: []string{"tenant"}}, good(), "0 extra values for the 1 extra columns"},
		{"table without a key", outbox.Table{Columns: columns}, good(), "Table.Columns lacks one of"},
		{"counters without a column", outbox.Table{Counters: "c"}, good(), "but Table.Sequence is empty"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			err := test.table.Write(t.Context(), refused{}, good(), test.event)
			if !errors.Is(err, outbox.ErrInvalid) || !strings.Contains(err.Error(), test.want) {
				t.Fatalf("got %v, want an ErrInvalid with %q", err, test.want)
			}
			if strings.Contains(err.Error(), "secret") {
				t.Errorf("the payload is in the error: %v", err)
			}
		})
	}
}

// TestErrorTellsAllMistakes has two in one event, and one in another.
func TestErrorTellsAllMistakes(t *testing.T) {
	t.Parallel()
	err := outbox.Write(t.Context(), refused{}, good(), outbox.Event{AggregateType: "Order"}, bad(func(e *outbox.Event) { e.AggregateType = "?" }))
	want := `write to table outbox: invalid event: event 2 of 3, of aggregate "Order" "": ` +
		"its aggregate id is empty; it is the record key, which ordering depends on\n" +
		`event 3 of 3, of aggregate "?" "42": its aggregate type gives the invalid topic name "outbox.event.?": ` +
		"the topic name contains '?'; only ASCII letters, digits, '.', '_' and '-' are allowed"
	if err == nil || err.Error() != want {
		t.Errorf("got  %v\nwant %s", err, want)
	}
	if err := outbox.Write(t.Context(), refused{}); err != nil {
		t.Errorf("no events: %v", err)
	}
}
