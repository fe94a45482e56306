package memlimit_test

import (
	"runtime/debug"
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/base/memlimit"
)

func TestReserveRaisesOnlyALimitThatWasSetHere(t *testing.T) {
	const gigabyte = 1 << 30
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(7 * gigabyte))
	defer memlimit.Set(0)
	require := func(when string, want int64) {
		t.Helper()
		if got := debug.SetMemoryLimit(-1); got != want {
			t.Errorf("%s: the limit is %d, want %d", when, got, want)
		}
	}
	releaseFirst := memlimit.Reserve(gigabyte)
	require("in an application", 7*gigabyte)
	memlimit.Set(2 * gigabyte)
	releaseSecond := memlimit.Reserve(gigabyte)
	require("with two reservations", 4*gigabyte)
	releaseFirst()
	releaseSecond()
	require("after their release", 2*gigabyte)
}
