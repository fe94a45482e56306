// Package memlimit adapts the Go runtime's memory limit to buffers that exist only for a while.
//
// The relay's limit is tight, which keeps the process small. If further buffers had to fit below it, the
// garbage collector would run all the time.
package memlimit

import (
	"math"
	"runtime/debug"
	"sync"
)

var limit struct {
	sync.Mutex
	base     int64 // 0 if someone else owns the limit, such as an application that embeds the relay
	reserved int64
}

// Set sets the limit that applies while nothing is reserved.
func Set(bytes int64) {
	limit.Lock()
	defer limit.Unlock()
	limit.base = bytes
	apply()
}

// Reserve raises the limit until release is called. It has no effect unless Set was called.
func Reserve(bytes int64) (release func()) {
	add(bytes)
	return func() { add(-bytes) }
}

func add(bytes int64) {
	limit.Lock()
	defer limit.Unlock()
	limit.reserved += bytes
	apply()
}

func apply() {
	if limit.base > 0 {
		debug.SetMemoryLimit(limit.base + min(limit.reserved, math.MaxInt64-limit.base))
	}
}
