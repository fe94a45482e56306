package relay

// AbortSession stops the producer of the running session, as a handover does.
func (r *Relay) AbortSession(cause error) { r.current.Load().abort(cause) }
