package judge_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/outbox-relay/outbox-relay/test/harness/judge"
)

// row is event id of key with version seq, to arrive in topic "t".
func row(id, key string, seq int64) judge.Committed {
	return judge.Committed{ID: id, Key: key, Seq: seq, Topic: "t", Hash: judge.Hash([]byte(id))}
}

// arrival is what row becomes, at an offset of partition 0.
func arrival(id, key string, offset int64) judge.Record {
	return judge.Record{ID: id, Key: key, Topic: "t", Offset: offset, Hash: judge.Hash([]byte(id))}
}

// with returns a copy of r after a change.
func with(r judge.Record, change func(*judge.Record)) judge.Record {
	change(&r)
	return r
}

func TestJudge(t *testing.T) {
	t.Parallel()
	a1, a2, a3, b1 := row("a1", "a", 1), row("a2", "a", 2), row("a3", "a", 3), row("b1", "b", 1)
	committed := []judge.Committed{a1, a2, a3, b1}
	rest := []judge.Record{arrival("a2", "a", 1), arrival("a3", "a", 2), arrival("b1", "b", 3)}
	good := slices.Concat([]judge.Record{arrival("a1", "a", 0)}, rest)
	other := with(arrival("a1", "a", 0), func(r *judge.Record) { r.Key, r.Topic, r.Hash = "x", "u", 1 })
	again := with(arrival("a1", "a", 9), func(r *judge.Record) { r.Key, r.Hash = "x", 1 })
	moved := with(arrival("a1", "a", 9), func(r *judge.Record) { r.Partition = 1 })
	apart := with(arrival("a1", "a", 0), func(r *judge.Record) { r.Partition = 1 })
	tests := []struct {
		name    string
		records []judge.Record
		want    judge.Report // without the counts
		verdict string       // of ExactlyOnce: its second line, empty if all is well
	}{
		{name: "all in order", records: good},
		{name: "offsets decide, not arrival", records: []judge.Record{good[2], good[3], good[0], good[1]}},
		{name: "one position read twice", records: slices.Concat(good, good[1:2])},
		{name: "keys have no order among them", records: []judge.Record{
			arrival("b1", "b", 0), arrival("a1", "a", 1), arrival("a2", "a", 2), arrival("a3", "a", 3)}},
		{name: "missing", records: rest, want: judge.Report{Missing: []judge.Committed{a1}}, verdict: `missing: id a1, key "a", seq 1`},
		{name: "repeated", records: slices.Concat(good, []judge.Record{arrival("a1", "a", 8), arrival("a1", "a", 9), arrival("a3", "a", 10)}),
			want: judge.Report{Repeated: []judge.Repeat{{"a1", 3}, {"a3", 2}}}, verdict: "repeated: id a1, 3 times"},
		{name: "inversion", records: []judge.Record{arrival("a2", "a", 0), arrival("a1", "a", 1), arrival("a3", "a", 2), arrival("b1", "b", 3)},
			want:    judge.Report{Inversions: []judge.Inversion{{Earlier: a1, Later: a2, Record: arrival("a1", "a", 1)}}},
			verdict: `inversion: id a1, key "a", seq 1 at t/0@1, after seq 2 (id a2)`},
		{name: "foreign", records: slices.Concat(good, []judge.Record{arrival("rolled-back", "a", 8), arrival("", "a", 9)}),
			want: judge.Report{Foreign: []judge.Record{arrival("rolled-back", "a", 8), arrival("", "a", 9)}}, verdict: `foreign: id "rolled-back", key "a" at t/0@8`},
		{name: "changed at first", records: slices.Concat([]judge.Record{other}, rest),
			want:    judge.Report{Changed: []judge.Change{{other, `key "x", want "a"; topic "u", want "t"; another value`}}},
			verdict: `changed: id a1 at u/0@0: key "x", want "a"; topic "u", want "t"; another value`},
		{name: "changed when repeated", records: slices.Concat(good, []judge.Record{again}),
			want:    judge.Report{Repeated: []judge.Repeat{{"a1", 2}}, Changed: []judge.Change{{again, `key "x", want "a"; another value`}}},
			verdict: "repeated: id a1, 2 times"},
		{name: "repeated in another partition", records: slices.Concat(good, []judge.Record{moved}),
			want:    judge.Report{Repeated: []judge.Repeat{{"a1", 2}}, Changed: []judge.Change{{moved, "partition 1, want 0"}}},
			verdict: "repeated: id a1, 2 times"},
		{name: "key in two partitions", records: slices.Concat([]judge.Record{apart}, rest),
			want:    judge.Report{Changed: []judge.Change{{apart, `partition 1, other records of key "a" are in 0`}}},
			verdict: `changed: id a1 at t/1@0: partition 1, other records of key "a" are in 0`},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			got := judge.Judge(committed, test.records)
			test.want.Committed, test.want.Records = len(committed), got.Records
			if diff := cmp.Diff(test.want, got); diff != "" {
				t.Errorf("report (-want +got):\n%s", diff)
			}
			verdict := ""
			if err := got.ExactlyOnce(); err != nil {
				verdict = strings.TrimSpace(strings.Split(err.Error(), "\n")[1])
			}
			if verdict != test.verdict {
				t.Errorf("verdict %q, want %q", verdict, test.verdict)
			}
			if only := strings.HasPrefix(test.verdict, "repeated") && len(got.Changed) == 0; (got.AtLeastOnce() == nil) != (only || test.verdict == "") {
				t.Errorf("at least once: %v", got.AtLeastOnce())
			}
		})
	}
}
