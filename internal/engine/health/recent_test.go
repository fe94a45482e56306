package health

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/outbox-relay/outbox-relay/router"
	"github.com/outbox-relay/outbox-relay/router/kafka"
)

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
	var r recentEvents
	at := time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)
	m := acked("first", at.Add(-time.Millisecond))
	r.add(at, []*kafka.Message{m, acked("\xff\x00", time.Time{})})
	copy(m.Headers[1].Value, "again") // the memory is used for another record
	long := "a" + strings.Repeat("é", 31)
	r.add(at.Add(time.Second), []*kafka.Message{acked(long+"éé", at)})
	want := []Event{
		{ID: long + "…", Topic: "orders", Acked: at.Add(time.Second), Delay: time.Second},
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
	for second, want := range []int{3 + recentPerSecond, 3 + 2*recentPerSecond, 3 + 3*recentPerSecond, maxRecent, maxRecent} {
		for range 2 {
			r.add(at.Add(time.Minute+time.Duration(second)*time.Second), many)
		}
		if got := r.newest(); len(got) != want || got[0].ID != "99" {
			t.Errorf("after %d seconds: %d events, want %d, the newest %q", second+1, len(got), want, got[0].ID)
		}
	}
}
