package source

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"
)

func TestModeSwitchWarnsOnlyAboutWritersThatStayOpen(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		r := newReporter(Config{Log: zerolog.New(&log)}, &board{})
		for range 2 { // each switch has its own grace period
			r.board.detach()
			r.WaitingToLeave(1)
			if log.Len() > 0 || r.board.read().switchBlocked == nil {
				t.Fatalf("an ordinary transaction belongs in the status, and not in the log: %s", &log)
			}
			<-time.After(time.Minute)
		}
		r.WaitingToLeave(1)
		if !strings.Contains(log.String(), "still open or prepared") {
			t.Errorf("no warning about a long transaction: %s", &log)
		}
	})
}

func TestModeSwitchWarnsAboutAFaultAtOnce(t *testing.T) {
	t.Parallel()
	var log strings.Builder
	newReporter(Config{Log: zerolog.New(&log)}, &board{}).switchBlocked(errors.New("no free slot"))
	if !strings.Contains(log.String(), "no free slot") {
		t.Errorf("no warning: %s", &log)
	}
}
