package replication

import (
	"errors"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
)

// A server that shuts down ends its SQL sessions, and then waits until the stream has confirmed everything.
// The relay may be unable to, because it first stores its progress through SQL. A pooler hides the shutdown:
// it queues queries as if the server were busy. So the stream has to recognize the shutdown by itself.

const (
	// shutdownRequests is how many requests in quick succession show a shutdown.
	shutdownRequests = 3
	// shutdownGrace lets the brokers acknowledge the last events, which spares their duplicates.
	shutdownGrace = 2 * time.Second
)

var errServerShutdown = &errclass.Problem{Class: errclass.Transient, Reason: "admin_shutdown",
	Err: errors.New("PostgreSQL is shutting down; disconnecting so that it does not wait for the relay")}

// replyRequests follows the keepalives that ask for a status update. A running walsender asks only after half
// of wal_sender_timeout without one, whereas one that shuts down asks again as soon as it has the answer.
// All times are the server's, so neither a paused reader nor a slow network can make requests look frequent.
type replyRequests struct {
	first, last time.Time // of the current series
	count       int
}

// showShutdown notes a request, and reports whether the server has been waiting to shut down for shutdownGrace.
func (r *replyRequests) showShutdown(sent time.Time, timeout time.Duration) bool {
	if sent.Sub(r.last) >= leaseTimeout(timeout)/4 {
		*r = replyRequests{first: sent}
	}
	r.last = sent
	r.count++
	return r.count >= shutdownRequests && sent.Sub(r.first) >= shutdownGrace
}
