package source

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/outbox-relay/outbox-relay/internal/base/backoff"
	"github.com/outbox-relay/outbox-relay/internal/process/logging"
)

const (
	// contactLimit is how long PostgreSQL may go without responding to a relay that has no session.
	// The watcher queries it every sampleInterval.
	contactLimit = 9 * time.Second
	// explanationTime lets the watcher's next sample find another cause for an expired lease.
	explanationTime = sampleInterval + 2*time.Second
	// contactLogInterval is how often the state is checked for the log.
	contactLogInterval = time.Second
)

// sampled records the result of a watcher's query. An error of the server is a response too.
func (v *view) sampled(err error) {
	if _, rejected := errors.AsType[*pgconn.PgError](err); err == nil || rejected {
		v.contactAt = time.Now()
	}
}

// unreachable returns why the relay has lost contact with PostgreSQL, or nil.
func (v *view) unreachable() error {
	switch silence := time.Since(v.contactAt); {
	case v.reader != nil && !v.reader.MaySend():
		return errors.New("PostgreSQL has sent nothing recent to prove that this relay still leads, so sending is paused")
	case v.reader == nil && !v.contactAt.IsZero() && silence > contactLimit:
		return fmt.Errorf("PostgreSQL has not responded for %s", silence.Round(time.Second))
	}
	return nil
}

// logContact logs when contact with PostgreSQL is lost or restored. The reader cannot do that,
// because it is then blocked in a query.
func (m *Manager) logContact(ctx context.Context) {
	log := logging.NewRepeated(m.cfg.Log, "PostgreSQL is unreachable or not responding", "PostgreSQL responds again")
	stalled := logging.NewRepeated(m.cfg.Log,
		"PostgreSQL responds, but the query or connection that reads events is stalled; see pg_stat_activity", "reading is no longer stalled")
	for lastInContact := time.Now(); backoff.Sleep(ctx, contactLogInterval) == nil; {
		v := m.board.read()
		err := v.unreachable()
		switch {
		case err == nil:
			lastInContact = time.Now()
			if time.Since(v.contactAt) < sampleInterval {
				log.Recovered()
			}
			if v.reader != nil {
				stalled.Recovered()
			}
		case v.isHeldBack(): // a lease cannot be renewed without the synchronous standby, which is logged
		case time.Since(v.contactAt) > explanationTime:
			log.Failed(err)
		case time.Since(lastInContact) > explanationTime: // the watcher has had a response since the lease expired
			stalled.Failed(err)
		}
	}
}
