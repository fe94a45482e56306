package source

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/base/background"
	"github.com/outbox-relay/outbox-relay/internal/base/backoff"
	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/replication/start"
)

// Nothing is streamed during the snapshot of a table that has joined. So if it must wait for an open writer, or if Kafka is available
// but rejects that table's records, as for a missing topic, the relay postpones the snapshot and streams the other tables meanwhile.

// maxRejection outlasts the creation of a topic and the election of a leader.
const maxRejection = 10 * time.Second

// snapshotRetry grows fast, because each attempt duplicates the other tables' events since the first withheld one.
var snapshotRetry = backoff.Policy{Initial: 15 * time.Second, Max: time.Hour}

// postponement is the latest interruption of such a snapshot.
type postponement struct {
	attempt int
	until   time.Time
	cause   string
}

// joiningSnapshots keeps the postponement from one session to the next. It is safe for concurrent use.
type joiningSnapshots struct {
	last     atomic.Pointer[postponement]
	examined atomic.Pointer[[]uint32] // see start.Config.JoiningExamined
}

// configure tells a start what the earlier sessions have found.
func (j *joiningSnapshots) configure(cfg start.Config) start.Config {
	cfg.JoiningPostponed = j.postponed() != nil
	if examined := j.examined.Swap(nil); examined != nil {
		cfg.JoiningExamined = *examined
	}
	return cfg
}

// postponed returns why no snapshot of a table that has joined may begin yet, or nil.
func (j *joiningSnapshots) postponed() error {
	last := j.last.Load()
	if last == nil || time.Now().After(last.until) {
		return nil
	}
	return last.problem()
}

func (p *postponement) problem() error {
	return errclass.Transient.Problem(progress.AboutExistingRows, "the snapshot of a new outbox table is postponed until %s, or until the relay is restarted. "+
		"That table's events wait in the slot, while the other tables are streamed. The cause: %s",
		p.until.UTC().Format(time.RFC3339), p.cause)
}

// watch ends the session of a snapshot once Kafka has rejected its records for too long.
func (j *joiningSnapshots) watch(ctx context.Context, c Consumer) (stop func()) {
	return background.Start(ctx, func(ctx context.Context) {
		for backoff.Sleep(ctx, reviewInterval) == nil {
			if since, cause := c.Rejection(); !since.IsZero() && time.Since(since) >= maxRejection {
				c.Abort(j.postpone("Kafka has rejected its records: " + cause))
				return
			}
		}
	})
}

func (j *joiningSnapshots) postpone(cause string) error {
	next := &postponement{attempt: 1, cause: cause}
	if last := j.last.Load(); last != nil {
		next.attempt = last.attempt + 1
	}
	next.until = time.Now().Add(snapshotRetry.Delay(next.attempt))
	j.last.Store(next)
	return next.problem()
}

// completed lets the next table start with the shortest delay.
func (j *joiningSnapshots) completed() { j.last.Store(nil) }
