package kafka

import "time"

// A relay that may have lost the lead must not deliver anything after its successor has started.
// Writing no new request is not enough: the kernel retransmits what it holds for many minutes, and
// succeeds when a partition heals. Such connections are reset. One whose bytes have all reached the
// broker stays open for a while, because its responses prevent duplicates.

const (
	// fenceInterval is how often MaySend is checked while requests are in flight.
	fenceInterval = 20 * time.Millisecond
	// fenceGrace lets a reachable broker's host acknowledge the last bytes. TCP delays that by up to 40 ms.
	fenceGrace = 60 * time.Millisecond
)

// fenceIfInDoubt withdraws the requests in flight while the Source forbids sending. They are
// retried with the same sequence numbers if it allows that again.
func (s *session) fenceIfInDoubt(now time.Time) {
	if s.busy() && !s.src.MaySend() {
		s.withdraw(now)
	} else {
		s.fencedAt = time.Time{}
	}
}

// withdraw keeps requests in flight from leaving this host. It must be called every fenceInterval.
func (s *session) withdraw(now time.Time) {
	if s.fencedAt.IsZero() {
		s.fencedAt = now
	}
	waited := now.Sub(s.fencedAt)
	for _, n := range s.nodes {
		if !n.busy() || n.conn == nil {
			continue
		}
		for _, r := range n.requests {
			r.withdrawn = true
		}
		n.halt()
		if waited > s.cfg.AbandonTimeout || waited >= fenceGrace && n.conn.holdsBytes() {
			s.disconnect(n)
			s.log.Warn().Stringer("broker", n).Msg("reset the connection to an unresponsive broker, so that no record follows those of the next leader")
		}
	}
}

// holdsBytes reports whether part of a request may not have reached the broker's host.
func (c *conn) holdsBytes() bool {
	select {
	case <-c.lastWrite:
		tcp := c.tcp.Load()
		return tcp != nil && !sendQueueEmpty(tcp)
	default:
		return true
	}
}
