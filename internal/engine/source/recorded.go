package source

import "sync/atomic"

// recordedPosition is the last position that PostgreSQL is known to have stored. It is safe for concurrent use.
type recordedPosition struct{ position atomic.Uint64 }

// Recorded keeps the highest position, because a slow query can report an earlier one after the final confirmation.
func (r *recordedPosition) Recorded(position uint64) {
	for {
		if old := r.position.Load(); position <= old || r.position.CompareAndSwap(old, position) {
			return
		}
	}
}

func (p *poller) ResumesAfter(position uint64) bool { return p.Recorded() >= position }

// ResumesAfter also asks the checkpoint, because the next start recovers the rows that it lacks.
func (s *stream) ResumesAfter(position uint64) bool {
	return s.state.position.Load() >= position && !s.progress.HasUnstoredRows()
}

// ResumesAfter implements Source. A snapshot starts over unless it was finished.
func (s *Snapshot) ResumesAfter(uint64) bool { return s.recorded }
