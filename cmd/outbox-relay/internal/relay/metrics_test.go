package relay

import (
	"bytes"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/rs/zerolog"

	"github.com/outbox-relay/outbox-relay/replication"
	"github.com/outbox-relay/outbox-relay/router"
	"github.com/outbox-relay/outbox-relay/router/kafka"
)

// What waits and since when is known for each topic, whatever the order of the acknowledgements.
func TestWaitingByTopic(t *testing.T) {
	t.Parallel()
	h := newTestHandler(t)
	rel := outbox()
	_, err := h.Relation(rel)
	must(t, err)
	first, second := time.UnixMicro(1_000_000), time.UnixMicro(2_000_000)
	for i, types := range [][]string{{"order", "customer", "order"}, {"customer", "order"}} {
		must(t, h.Begin(replication.Begin{CommitLSN: 200, CommitTime: []time.Time{first, second}[i]}))
		for _, kind := range types {
			must(t, h.Insert(rel, row("1", kind, "k", "T", "{}")))
		}
		must(t, h.Commit(replication.Commit{CommitLSN: 200, EndLSN: 205}))
	}
	h.Flush()
	got := take(h.flow, 10)
	for _, step := range []struct {
		acked []int
		want  map[string]Topic
	}{
		{nil, map[string]Topic{"outbox.event.order": {Waiting: 3, Oldest: first}, "outbox.event.customer": {Waiting: 2, Oldest: first}}},
		{[]int{1, 4}, map[string]Topic{"outbox.event.order": {Waiting: 2, Oldest: first}, "outbox.event.customer": {Waiting: 1, Oldest: second}}},
		{[]int{0, 2, 3}, map[string]Topic{}},
	} {
		for _, i := range step.acked {
			h.flow.Acked(got[i : i+1])
		}
		_, topics := h.flow.waits()
		if diff := cmp.Diff(step.want, topics); diff != "" {
			t.Errorf("acknowledged %v: %s", step.acked, diff)
		}
	}
}

// Counting goes on beside reading and acknowledging (for the race detector).
func TestCountingBesideWork(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	var wg sync.WaitGroup
	stop := make(chan struct{})
	wg.Go(func() {
		for {
			select {
			case <-stop:
				return
			default:
				b.h.flow.waits()
			}
		}
	})
	for range 50 {
		b.transaction(t)
	}
	close(stop)
	wg.Wait()
}

// The number of series does not grow with the data: beyond the limit topics count together, and so does what is no topic.
func TestSeriesAreBounded(t *testing.T) {
	t.Parallel()
	reg := prometheus.NewRegistry()
	m := NewMetrics(reg, "s")
	m.Limit(3)
	for i := range 5000 {
		name := fmt.Sprintf("topic-%d", i)
		m.Acked(name, 1, 10)
		m.Sent(name)
		m.Failed(name)
	}
	if n := len(m.byLabel(map[string]Topic{"": {Waiting: 1}, "\xff": {Waiting: 1}, "topic-9": {Waiting: 1}})); n != 4 {
		t.Errorf("%d topics are told", n)
	}
	for _, name := range []string{"outbox_relay_events_total", "outbox_relay_topic_attempts_total", "outbox_relay_topic_failures_total"} {
		if n, err := testutil.GatherAndCount(reg, name); err != nil || n != 4 {
			t.Errorf("%s has %d series, want 4: %v", name, n, err)
		}
	}
	if got := testutil.ToFloat64(m.events.WithLabelValues("other")); got != 4997 {
		t.Errorf("the rest counts %v events, want 4997", got)
	}
}

// A backlog is told while it drains, and when it is gone.
func TestBacklogIsToldWhileItDrains(t *testing.T) {
	t.Parallel()
	var out bytes.Buffer
	r := &Relay{log: zerolog.New(&out)}
	b := backlog{progress: r.newProgress()}
	now, events := time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC), uint64(1000)
	look := func(left int64, more uint64) {
		now, events = now.Add(5*time.Second), events+more
		b.look(now, left, events)
	}
	look(20<<20, 10)
	if r.progress.Load() != nil {
		t.Error("20 MB are called a backlog")
	}
	began := now.Add(5 * time.Second)
	for left := int64(1000); left >= 800; left -= 50 {
		look(left<<20, 5000)
	}
	want := Progress{Since: began, Events: 20000, EventsPerSecond: 1000, Done: 0.2, SecondsLeft: 80}
	if diff := cmp.Diff(want, *r.progress.Load(), cmp.Comparer(func(a, b float64) bool { return a-b < 1e-6 && b-a < 1e-6 })); diff != "" {
		t.Error(diff)
	}
	look(1<<20, 5000)
	if r.progress.Load() != nil {
		t.Error("it has no end")
	}
	for _, line := range []string{
		`"events":10000,"events_per_second":1000,"took":"10s","time_left":"1m30s","message":"catching up"`,
		`"events":25000,"events_per_second":1000,"took":"25s","message":"caught up"`,
	} {
		if !strings.Contains(out.String(), line) {
			t.Errorf("no line %s in\n%s", line, &out)
		}
	}
}

func acked(id string, committed time.Time) *kafka.Message {
	m := &kafka.Message{Record: router.Record{Topic: "orders", Value: []byte("never shown")}}
	m.Headers = []router.Header{{Key: "type", Value: []byte("T")}, {Key: "id", Value: []byte(id)}}
	if !committed.IsZero() {
		m.Committed = committed.UnixMicro()
	}
	return m
}

// Recent events are copies, the newest first, a few of each second and never more than there is room for.
func TestRecentEvents(t *testing.T) {
	t.Parallel()
	var r recent
	at := time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)
	m := acked("first", at.Add(-time.Millisecond))
	r.note(at, []*kafka.Message{m, acked("\xff\x00", time.Time{})})
	copy(m.Headers[1].Value, "again") // the memory is used for another record
	long := "a" + strings.Repeat("é", 31)
	r.note(at.Add(time.Second), []*kafka.Message{acked(long+"éé", at)})
	want := []Event{
		{ID: long, Topic: "orders", Acked: at.Add(time.Second), Delay: time.Second},
		{ID: `\xff00`, Topic: "orders", Acked: at},
		{ID: "first", Topic: "orders", Acked: at, Delay: time.Millisecond},
	}
	if diff := cmp.Diff(want, r.newest()); diff != "" {
		t.Error(diff)
	}
	var many []*kafka.Message
	for i := range 100 {
		many = append(many, acked(fmt.Sprint(i), at))
	}
	for second, want := range []int{3 + recentASecond, 3 + 2*recentASecond, 3 + 3*recentASecond, recentEvents, recentEvents} {
		for range 2 {
			r.note(at.Add(time.Minute+time.Duration(second)*time.Second), many)
		}
		if got := r.newest(); len(got) != want || got[0].ID != "99" {
			t.Errorf("after %d seconds: %d events, want %d, the newest %q", second+1, len(got), want, got[0].ID)
		}
	}
}
