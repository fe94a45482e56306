package daemon

import (
	"os"

	"github.com/outbox-relay/outbox-relay/internal/base/memlimit"
)

// LimitMemory keeps the garbage collector from letting the heap double: what is
// in flight is reused, so the garbage beside it is small. GOMEMLIMIT, if set,
// has the last word.
func LimitMemory(queue int) {
	if os.Getenv("GOMEMLIMIT") == "" {
		memlimit.Set(int64(queue) + 24<<20)
	}
}
