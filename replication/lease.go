package replication

import "time"

const (
	// senderTimeout is the wal_sender_timeout of a stream, and so the time until a standby relay can
	// replace a leader that has vanished.
	senderTimeout = 10 * time.Second
	// maxLeaseTimeout stands in for a longer wal_sender_timeout, or none: TCP keepalives end a session too.
	maxLeaseTimeout = 30 * time.Second
)

// lease computes how long the slot is certain to stay with this session. The server ends the
// session wal_sender_timeout after the last status update that it received, and does not
// acknowledge updates. So the lease rests on two indirect proofs:
//
//   - A message. A walsender that has had no update for half of the timeout requests one, so a
//     message leaves the other half, unless a request follows it at once: a walsender that was delayed
//     sends first. It counts from when it was sent, because it may have spent a long time in buffers.
//   - A probe, over the SQL connection, which finds that the walsender is still there. It shows
//     that the network works, and updates are sent ten times per timeout. That is for a reader
//     under backpressure and for a busy walsender, when no new message can be expected.
type lease struct {
	timeout time.Duration
	clock   serverClock

	provenAt time.Time
	until    time.Time
	revoked  bool // the session is known to be over

	sent        uint64    // server time of the latest message that is a proof
	sentBefore  uint64    // of the one before it
	counted     uint64    // the one of them that the lease last included
	requested   bool      // the server has requested an update, and nothing shows that it got one
	interrupted bool      // the last probe failed
	trustedFrom time.Time // earlier probes prove nothing
}

// The shares of the timeout, in percent. Each leaves a margin for the producer to stop.
const (
	messageShare = 45
	probeShare   = 60
	ackShare     = 90 // bounds a probe's lease, from the last update that TCP has acknowledged
	staleShare   = 20 // without a newer proof, a probe is due
	updateShare  = 10 // between status updates
)

// newLease returns the lease of a stream that is started after the clock was read.
func newLease(timeout time.Duration, clock serverClock) lease {
	if timeout <= 0 || timeout > maxLeaseTimeout {
		timeout = maxLeaseTimeout
	}
	l := lease{timeout: timeout, clock: clock}
	l.renew(clock.local, probeShare)
	return l
}

func (l *lease) share(percent int) time.Duration { return l.timeout * time.Duration(percent) / 100 }

func (l *lease) renew(at time.Time, percent int) {
	if at.After(l.provenAt) {
		l.provenAt = at
	}
	if until := at.Add(l.share(percent)); until.After(l.until) && !l.revoked {
		l.until = until
	}
}

// data notes a message with decoded WAL. It is on the hot path, so settle does the work.
func (l *lease) data(sent uint64) {
	if !l.requested {
		l.sentBefore, l.sent = l.sent, sent
	}
}

// keepalive notes a keepalive. After a request, the server sends the next one only once it has an update.
func (l *lease) keepalive(sent uint64, requested bool) {
	l.requested = requested
	l.data(sent)
	if !requested {
		return
	}
	if limit := l.clock.toLocal(l.sentBefore).Add(l.share(messageShare)); limit.Before(l.until) {
		l.until = limit
	}
}

// settle counts the messages that have arrived. A paused reader does not know whether a request follows the last one.
func (l *lease) settle(now time.Time, paused bool) {
	sent := l.sent
	if paused {
		sent = l.sentBefore
	}
	if l.requested || sent == l.counted {
		return
	}
	at := l.clock.toLocal(sent)
	if at.After(now) {
		at = now
	}
	l.counted = sent
	l.renew(at, messageShare)
}

func (l *lease) stale(now time.Time) bool { return now.Sub(l.provenAt) >= l.share(staleShare) }

// probed counts a successful probe that began at the given time. After a long interruption, the
// updates may still be in TCP's retransmission backoff, and the walsender about to time out. Only
// its survival for a whole timeout rules that out. The replication connection can also fail alone,
// so the probe counts for less if the last acknowledged update is old.
func (l *lease) probed(at, acknowledged time.Time) {
	if l.interrupted && at.After(l.until) {
		l.trustedFrom = at.Add(l.timeout)
	}
	l.interrupted = false
	if at.Before(l.trustedFrom) {
		return
	}
	if latest := acknowledged.Add(l.share(ackShare - probeShare)); latest.Before(at) {
		at = latest
	}
	l.renew(at, probeShare)
}

func (l *lease) revoke() { l.revoked, l.until = true, time.Time{} }

// serverClock relates the server's clock to this process's monotonic one.
type serverClock struct {
	local  time.Time // just before the server read its clock
	server time.Time
}

// toLocal converts a timestamp of the protocol. The result is early rather than late.
func (c serverClock) toLocal(sent uint64) time.Time {
	return c.local.Add(time.UnixMicro(int64(sent) + postgresEpoch).Sub(c.server))
}

// since returns how long ago the server's clock showed t.
func (c serverClock) since(t time.Time) time.Duration { return c.server.Sub(t) + time.Since(c.local) }
