package replication

import (
	"testing"
	"time"
)

func TestSkewChangesOnlyAsFarAsAReadingContradictsIt(t *testing.T) {
	t.Parallel()
	const ms = time.Millisecond
	began := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	for name, test := range map[string]struct {
		actual, previous time.Duration // skews
		readAfter, took  time.Duration // of the query
		want             time.Duration
	}{
		"synchronized":            {readAfter: ms, took: 2 * ms},
		"synchronized, slow":      {readAfter: 5 * time.Second, took: 5 * time.Second},
		"server behind":           {actual: time.Minute, readAfter: ms, took: 2 * ms, want: time.Minute - ms},
		"server ahead":            {actual: -time.Minute, readAfter: ms, took: 2 * ms, want: -time.Minute + ms},
		"known skew, slow":        {actual: time.Minute, previous: time.Minute, readAfter: 5 * time.Second, took: 6 * time.Second, want: time.Minute},
		"the clock was corrected": {previous: time.Minute, readAfter: ms, took: 2 * ms, want: ms},
	} {
		clock := serverClock{local: began, server: began.Add(test.readAfter - test.actual), took: test.took}
		if got := clock.correctSkew(test.previous, began.Add(time.Hour)); got != test.want {
			t.Errorf("%s: the skew is %s, want %s", name, got, test.want)
		}
	}
}
