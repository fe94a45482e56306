package pipeline_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/engine/pipeline"
	"github.com/outbox-relay/outbox-relay/router/kafka"
	"github.com/outbox-relay/outbox-relay/schema"
	"github.com/outbox-relay/outbox-relay/test/harness/printed"
)

// insertUnroutable inserts a row without an aggregate type at position 551.
func (f *fixture) insertUnroutable(t *testing.T, id string) error {
	values := row(id, "", "k", "T", "{}")
	values[1] = schema.Datum{Kind: schema.Null}
	f.begin(t)
	return f.Insert(f.table, values)
}

func skipAdvice(t *testing.T, err error) string {
	t.Helper()
	return printed.Choice(t, fmt.Sprint(err), "To skip this event")
}

func TestMessageForUnroutableRow(t *testing.T) {
	t.Parallel()
	err := newFixture(t, pipeline.Origin{Slot: "s"}, pipeline.Options{}).insertUnroutable(t, "order-17")
	printed.Golden(t, "event-unroutable", fmt.Sprint(err))
}

func TestSkipAdviceOmitsIDsThatNeedQuoting(t *testing.T) {
	t.Parallel()
	for _, id := range []string{"order-17", `a'; echo HI; : 'b`, "$(echo HI)", "a b", "a\n", "\x1b[31m", `a\`, "", strings.Repeat("a", 65)} {
		want := "-skip.lsn '0/227#1'"
		if id == "order-17" {
			want += " -skip.id order-17"
		}
		err := newFixture(t, pipeline.Origin{Slot: "s"}, pipeline.Options{}).insertUnroutable(t, id)
		if got := skipAdvice(t, err); got != want || strings.Contains(err.Error(), "\x1b") {
			t.Errorf("id %q: got %q, want the advice %q", id, err, want)
		}
	}
}

func TestPollingAdviceUsesPositions(t *testing.T) {
	t.Parallel()
	polled := pipeline.Origin{Polled: true}
	err := newFixture(t, polled, pipeline.Options{}).insertUnroutable(t, "7")
	if text := fmt.Sprint(err); !strings.Contains(text, "position 551") || strings.Contains(text, "0/227") || strings.Contains(text, "slot") {
		t.Fatalf("got %v, want a position, and no LSN or slot", err)
	}
	rejected := polled.Rejected(&kafka.RecordError{Message: &kafka.Message{LSN: 551, Row: 1}}).Error()
	if !strings.Contains(rejected, "position 551") || strings.Contains(rejected, "0/227") {
		t.Errorf("got %s, want a position and no LSN", rejected)
	}
	words := strings.Fields(skipAdvice(t, err))
	place, err := pipeline.ParsePlace(strings.Trim(words[1], "'"))
	must(t, err)
	f := newFixture(t, polled, pipeline.Options{Errors: pipeline.Errors{Skip: pipeline.Skip{Place: place, ID: words[3]}}})
	must(t, f.insertUnroutable(t, "7"))
	if records := f.commit(t); len(records) != 0 {
		t.Errorf("the advice %q did not skip the event", words)
	}
}

func TestDeadLetterAdviceWarnsOfDuplicatesOnlyWithReceipts(t *testing.T) {
	t.Parallel()
	for _, receipts := range []bool{true, false} {
		err := newFixture(t, pipeline.Origin{Slot: "s", Receipts: receipts}, pipeline.Options{}).insertUnroutable(t, "7")
		if strings.Contains(fmt.Sprint(err), "duplicates the events that precede") != receipts {
			t.Errorf("with receipts %t: %v", receipts, err)
		}
	}
}

func TestParsePlace(t *testing.T) {
	t.Parallel()
	if got, err := pipeline.ParsePlace("16/B374D848#2"); err != nil || got.String() != "16/B374D848#2" {
		t.Errorf("got %v, %v", got, err)
	}
	for _, text := range []string{"x", "0", "-1", "0/Ax", "0/0#1", "0/A#", "0/A#0", "0/A#-1", "0/A#x", "#1", "/"} {
		if got, err := pipeline.ParsePlace(text); err == nil {
			t.Errorf("%q was accepted as %v", text, got)
		}
	}
}
