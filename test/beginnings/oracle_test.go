package beginnings_test

import (
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/beginnings"
	"github.com/outbox-relay/outbox-relay/test/harness/judge"
)

func TestLedgerFindsEachViolation(t *testing.T) {
	t.Parallel()
	var (
		existing    = event{committed: true}
		tracked     = event{committed: true, tracked: true}
		kept        = event{committed: true, inSlot: true}
		polled      = event{committed: true, inSlot: true, polled: true}
		pruned      = event{committed: true, inSlot: true, polled: true, pruned: true}
		joined      = event{committed: true, recovered: true}
		deleted     = event{committed: true, inSlot: true, deleted: true}
		deletedSoon = event{committed: true, deleted: true}
		rolledBack  = event{inSlot: true}
		copied      = event{committed: true, inSlot: true, mayBeInSlot: true, copies: 1}
		onlyCopied  = event{committed: true, copies: 1}
		beforeFirst = event{committed: true, tracked: true, copies: 1}
		between     = event{committed: true, tracked: true, copies: 1, beforeLaterSnapshot: true}
	)
	for name, c := range map[string]struct {
		events      []event // of one key
		arrivals    []int
		skips       bool
		exactlyOnce bool
		want        string
	}{
		"an existing row is missing":              {events: []event{existing, kept}, arrivals: []int{2}, want: "lost"},
		"the operator has skipped it":             {events: []event{existing, kept}, arrivals: []int{2}, skips: true},
		"skipping does not cover the slot":        {events: []event{kept}, skips: true, want: "lost"},
		"skipping does not cover the setup":       {events: []event{tracked}, skips: true, want: "lost"},
		"a row is deleted before the slot":        {events: []event{deletedSoon}},
		"a row is deleted after the slot":         {events: []event{deleted}, want: "lost"},
		"a rolled-back event arrives":             {events: []event{rolledBack}, arrivals: []int{1}, want: "invented"},
		"an event is overtaken":                   {events: []event{kept, kept}, arrivals: []int{2, 1, 2}, want: "out of order"},
		"a joining table's row is overtaken":      {events: []event{joined, kept}, arrivals: []int{2, 1, 2}, want: "out of order"},
		"the operator has let that happen":        {events: []event{joined, kept}, arrivals: []int{2, 1, 2}, skips: true, exactlyOnce: true},
		"a replay is complete":                    {events: []event{kept, kept}, arrivals: []int{1, 2, 1, 2}},
		"a replay is incomplete":                  {events: []event{kept, kept}, arrivals: []int{1, 2, 1}, want: "stale"},
		"a duplicate despite exactly-once":        {events: []event{kept}, arrivals: []int{1, 1}, exactlyOnce: true, want: "duplicated"},
		"a snapshot repeats a row of the slot":    {events: []event{copied}, arrivals: []int{1, 1}, exactlyOnce: true},
		"a snapshot's own row is repeated":        {events: []event{onlyCopied}, arrivals: []int{1, 1}, exactlyOnce: true, want: "duplicated"},
		"a first snapshot repeats a polled row":   {events: []event{beforeFirst}, arrivals: []int{1, 1}, exactlyOnce: true, want: "duplicated"},
		"a later snapshot repeats a polled row":   {events: []event{between}, arrivals: []int{1, 1}, exactlyOnce: true},
		"a later snapshot ends on an old row":     {events: []event{between, polled}, arrivals: []int{1, 2, 1}, want: "stale"},
		"the newer row is pruned by then":         {events: []event{between, pruned}, arrivals: []int{1, 2, 1}},
		"a pruned row does not excuse a replay":   {events: []event{kept, pruned}, arrivals: []int{1, 2, 1}, want: "stale"},
		"a kept row overtakes, and is repeated":   {events: []event{deleted, polled}, arrivals: []int{2, 1, 2}, exactlyOnce: true},
		"a polled row is repeated without need":   {events: []event{polled, deleted}, arrivals: []int{1, 1, 2}, exactlyOnce: true, want: "duplicated"},
		"a polled row is pruned, and repeated":    {events: []event{pruned, polled}, arrivals: []int{1, 2, 1, 2}, exactlyOnce: true},
		"a kept row overtakes, and is not":        {events: []event{deleted, kept}, arrivals: []int{2, 1}, want: "stale"},
		"a deleted row overtakes an existing one": {events: []event{existing, deleted}, arrivals: []int{2, 1, 2}, want: "out of order"},
	} {
		var l ledger
		for _, e := range c.events {
			e.table, e.key, e.aggregateType = beginnings.First, "key", keptType
			l.add(&e)
		}
		if c.skips {
			l.skip(beginnings.First)
		}
		var records []judge.Record
		for _, number := range c.arrivals {
			e := l.events[number-1]
			records = append(records, judge.Record{ID: e.id(), Key: e.key, Topic: keptType.topic(), Hash: judge.Hash([]byte(strconv.Itoa(number)))})
		}
		var got []string
		for _, violation := range l.judge(records, c.exactlyOnce) {
			kind, _, _ := strings.Cut(violation, ":")
			got = append(got, kind)
		}
		if want := slices.DeleteFunc([]string{c.want}, func(kind string) bool { return kind == "" }); !slices.Equal(got, want) {
			t.Errorf("%s: the violations are %q, want %q", name, got, want)
		}
	}
}
