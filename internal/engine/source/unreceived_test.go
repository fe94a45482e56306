package source

import (
	"testing"
	"time"
)

func TestUnreceivedWALHasTheAgeOfItsFirstSample(t *testing.T) {
	t.Parallel()
	began := time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)
	at := func(seconds int) time.Time { return began.Add(time.Duration(seconds) * time.Second) }
	type sample struct {
		end        uint64
		senderIdle bool
	}
	const none = -1
	for name, test := range map[string]struct {
		samples []sample // five seconds apart, while the stream is at position 100
		now     reception
		want    int
	}{
		"everything is received":           {[]sample{{100, true}, {100, true}}, reception{100, at(0)}, none},
		"keepalives during a replay":       {[]sample{{200, false}, {300, false}}, reception{100, at(9)}, 0},
		"a stream that moves, too slowly":  {[]sample{{200, false}, {300, false}, {400, false}}, reception{250, at(14)}, 5},
		"the replay has ended":             {[]sample{{200, false}, {300, false}}, reception{300, at(9)}, none},
		"the WAL ends inside a record":     {[]sample{{200, true}}, reception{100, at(1)}, none},
		"positions are not comparable":     {[]sample{{9000, false}, {9100, true}}, reception{100, at(6)}, none},
		"a replay follows an idle time":    {[]sample{{200, true}, {200, false}, {200, false}}, reception{100, at(14)}, 5},
		"the network holds what was sent":  {[]sample{{200, false}, {200, true}}, reception{100, at(4)}, 0},
		"the next keepalive is on its way": {[]sample{{200, true}}, reception{100, at(0)}, 2},
		"one sample meets a busy sender":   {[]sample{{9000, false}}, reception{100, at(1)}, none},
		"the server was restored":          {[]sample{{900, false}, {100, false}}, reception{100, at(9)}, none},
	} {
		var marks walMarks
		for i, s := range test.samples {
			marks = marks.with(at(5*i), s.end, s.senderIdle, reception{position: 100})
		}
		want := at(test.want)
		if test.want == none {
			want = time.Time{}
		}
		if got := marks.unreceivedSince(at(5*len(test.samples)-1), test.now); !got.Equal(want) {
			t.Errorf("%s: unreceived since %v, want %v", name, got, want)
		}
	}
}

func TestWaitingWalsenderHasTimeForItsKeepalive(t *testing.T) {
	t.Parallel()
	began := time.Now()
	second := began.Add(sampleInterval)
	marks := walMarks{}.with(began, 9000, false, reception{}).with(second, 9000, true, reception{})
	if since := marks.unreceivedSince(second.Add(keepaliveDelay/2), reception{}); !since.IsZero() {
		t.Errorf("unreceived since %v, before the keepalive is due", since)
	}
	if since := marks.unreceivedSince(second.Add(keepaliveDelay), reception{}); !since.Equal(began) {
		t.Errorf("unreceived since %v, want %v", since, began)
	}
}

func TestLongStallKeepsItsStartInBoundedMemory(t *testing.T) {
	t.Parallel()
	began := time.Now()
	var marks walMarks
	for i := range 3 * maxWALMarks {
		marks = marks.with(began.Add(time.Duration(i)*sampleInterval), uint64(i+1), false, reception{})
	}
	if since := marks.unreceivedSince(began.Add(time.Hour), reception{}); len(marks) > maxWALMarks || !since.Equal(began) {
		t.Errorf("%d marks since %v, want at most %d since %v", len(marks), since, maxWALMarks, began)
	}
}
