package registry

import "time"

// SetIntervals shortens the registry's timers. Call it before Source.
func (r *Registry) SetIntervals(revalidate, rejection time.Duration) {
	r.revalidateInterval, r.rejectionTTL = revalidate, rejection
}
