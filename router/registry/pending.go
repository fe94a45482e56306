package registry

import (
	"slices"
	"time"
)

// slowLookup is the duration from which an unanswered lookup shows in Status, long
// before its request times out.
const slowLookup = time.Second

// pendingLookup is a lookup that events are waiting for.
type pendingLookup struct {
	side    *side
	started time.Time
}

// trackLookup records a lookup until the returned function is called.
func (r *Registry) trackLookup(s *side) (done func()) {
	lookup := &pendingLookup{side: s, started: time.Now()}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.pending = append(r.pending, lookup)
	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.pending = slices.DeleteFunc(r.pending, func(other *pendingLookup) bool { return other == lookup })
	}
}

// statusWithPending dates an outage from the start of the oldest slow lookup. The caller
// holds the lock.
func (r *Registry) statusWithPending() Status {
	status := r.status
	if len(r.pending) == 0 || time.Since(r.pending[0].started) < slowLookup {
		return status
	}
	oldest := r.pending[0]
	if status.Failing.IsZero() {
		return Status{Registry: oldest.side.String(), Failing: oldest.started, LastError: "no response to a schema lookup"}
	}
	if oldest.started.Before(status.Failing) {
		status.Failing = oldest.started
	}
	return status
}
