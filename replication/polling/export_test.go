package polling

import (
	"time"
)

// LeadsUntil returns the time at which Leads becomes false.
func (s *Source) LeadsUntil() time.Time { return *s.until.Load() }
