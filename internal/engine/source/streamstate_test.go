package source

import (
	"errors"
	"testing"
	"time"

	"github.com/rs/zerolog"
)

func TestStreamWithoutAReportedLeaseDoesNotSend(t *testing.T) {
	t.Parallel()
	s := &stream{state: newStreamState(zerolog.Nop())}
	if s.MaySend() {
		t.Error("it may send without a lease")
	}
	if s.state.Leased(time.Now().Add(time.Hour)); !s.MaySend() {
		t.Error("it may not send with a lease")
	}
	if s.state.Leased(time.Now()); s.MaySend() {
		t.Error("it may send after its lease has expired")
	}
}

func TestHeldEventsAreInTheStatusUntilTheyAreReleased(t *testing.T) {
	t.Parallel()
	state, committed := newStreamState(zerolog.Nop()), time.Now()
	var during, after Status
	state.Holding(committed, errors.New("the standby is unavailable"))
	state.describe(&during)
	state.Holding(time.Time{}, nil)
	state.describe(&after)
	if during.HeldBack == "" || !during.OldestHeld.Equal(committed) || after.HeldBack != "" {
		t.Errorf("the status is %q since %s, and afterwards %q", during.HeldBack, during.OldestHeld, after.HeldBack)
	}
}
