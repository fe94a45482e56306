package source

import (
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
}
