package source

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/rs/zerolog"
)

func TestBacklogProgressIsPublishedAndLogged(t *testing.T) {
	t.Parallel()
	var out bytes.Buffer
	b := backlogMeter{progressMeter: progressMeter{log: zerolog.New(&out), board: new(board)}}
	now, events := time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC), uint64(1000)
	sample := func(left int64, more uint64) {
		now, events = now.Add(5*time.Second), events+more
		b.sample(now, left, events, false)
	}
	sample(20<<20, 10)
	if b.board.read().progress != nil {
		t.Error("20 MB are called a backlog")
	}
	began := now.Add(5 * time.Second)
	for left := int64(1000); left >= 800; left -= 50 {
		sample(left<<20, 5000)
	}
	want := Progress{Since: began, Events: 20000, EventsPerSecond: 1000, Done: 0.2, SecondsLeft: 80, BytesLeft: 800 << 20, BytesPerSecond: 10 << 20}
	if diff := cmp.Diff(want, *b.board.read().progress, cmp.Comparer(func(a, b float64) bool { return a-b < 1e-6 && b-a < 1e-6 })); diff != "" {
		t.Error(diff)
	}
	for _, waiting := range []bool{false, true} { // the first sample after a large commit cannot know that it will wait
		if b.sample(now, 1<<20, events, waiting); b.board.read().progress == nil || strings.Contains(out.String(), "caught up") {
			t.Error("the backlog has ended while the server replays a transaction")
		}
	}
	sample(1<<20, 5000)
	if b.board.read().progress != nil {
		t.Error("the backlog is still reported after catching up")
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

func TestStalledProgressSlowsDown(t *testing.T) {
	t.Parallel()
	m := &Manager{board: new(board)}
	meter := progressMeter{board: m.board}
	began := time.Now().Add(-time.Hour)
	meter.start(Progress{Since: began})
	meter.update(began.Add(time.Second), 3600, 0.5)

	if got := m.Status().Progress; got.EventsPerSecond > 1 || got.SecondsLeft < 3600 {
		t.Errorf("an hour after the last update, the progress is %+v", got)
	}
}
