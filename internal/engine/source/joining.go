package source

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/base/backoff"
	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/internal/progress/pinnedsql"
	"github.com/outbox-relay/outbox-relay/replication/start"
	"github.com/outbox-relay/outbox-relay/schema"
)

// A table that is not accepted may have unsent rows, which its new events must not overtake. So the stream passes over those
// events and sends the other tables, but it confirms nothing from there on, as behind a missing topic. The next session reads them again.

// joiningTables is what a stream has done about the tables that its Admission does not accept.
type joiningTables struct {
	*start.Admission
	snapshots *joiningSnapshots
	// passes says for each table that the stream has met whether its events are sent. It belongs to the stream's goroutine.
	passes map[uint32]bool
	// withheld has the first event of each table that does not pass, in the stream's order. It is replaced as a whole.
	withheld atomic.Pointer[[]withheldEvent]
}

type withheldEvent struct {
	table  uint32
	commit pglogrepl.LSN
}

func (j *joiningTables) withheldEvents() []withheldEvent {
	if events := j.withheld.Load(); events != nil {
		return *events
	}
	return nil
}

func (j *joiningTables) settled(acked pglogrepl.LSN) pglogrepl.LSN {
	if events := j.withheldEvents(); events != nil {
		return min(acked, events[0].commit)
	}
	return acked
}

// firstMissingFrom returns a withheld table that is not among the published outboxes, as after it was dropped, or 0.
func (j *joiningTables) firstMissingFrom(tables []start.Table) uint32 {
	for _, e := range j.withheldEvents() {
		if !slices.ContainsFunc(tables, func(t start.Table) bool { return t.Chosen && t.Published && t.OID == e.table }) {
			return e.table
		}
	}
	return 0
}

// problem returns why a table's events are not sent, or nil.
func (j *joiningTables) problem() error {
	if j.Choice() == nil && j.withheldEvents() != nil {
		return errUnexamined
	}
	return j.obstacle()
}

// obstacle returns what keeps the existing rows of a table from being sent, or nil.
func (j *joiningTables) obstacle() error {
	if j.Due() != nil {
		return cmp.Or(j.snapshots.postponed(), errTableAccepted)
	}
	return j.Choice()
}

var errUnexamined = errors.New("the events of a new outbox table wait until its existing rows can be examined; " +
	"end the transactions that lock the table or write to it")

// withholds reports whether the stream must pass over a row. Once it has, it passes over all later rows of that table.
func (s *stream) withholds(rel *schema.Relation, commit pglogrepl.LSN) (bool, error) {
	j, table := &s.joining, rel.OID
	if passes, met := j.passes[table]; met {
		return !passes, nil
	}
	if !j.Accepts(table) {
		_, err := s.LookUp("check whether the slot holds every row of "+rel.String(), func(ctx context.Context, conn *pgx.Conn) (struct{}, error) {
			return struct{}{}, j.Review(ctx, conn, table)
		})
		if err != nil {
			return false, err
		}
	}
	if j.Joined(table) && s.progress != nil {
		s.progress.Joined(table)
	}
	if j.passes[table] = j.Accepts(table); !j.passes[table] {
		j.withheld.Store(new(append(slices.Clone(j.withheldEvents()), withheldEvent{table: table, commit: commit})))
	}
	return !j.passes[table], nil
}

func (s *stream) review(ctx context.Context, streamed uint32) error {
	return pgsession.WithConn(ctx, s.settings.Polling.Dial, pgsession.NoTimeout, func(ctx context.Context, conn *pgx.Conn) error {
		return s.joining.Review(ctx, conn, streamed)
	})
}

// finalReviewTimeout keeps a locked table from delaying a shutdown.
const finalReviewTimeout = 3 * time.Second

// recordSkipped reviews the tables that snapshot.mode=no_data has let pass since the last review, because the next start may lack that option.
func (s *stream) recordSkipped(ctx context.Context) {
	unrecorded := func(table uint32) bool { return s.joining.passes[table] && !s.joining.Reviewed(table) }
	if !slices.ContainsFunc(slices.Collect(maps.Keys(s.joining.passes)), unrecorded) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, finalReviewTimeout)
	defer cancel()
	if err := s.review(ctx, 0); err != nil {
		s.report.log.Warn().Err(err).Msg("cannot record a new table; a start without snapshot.mode may ask about its existing rows")
	}
}

// reviewInterval is how often the watcher's latest sample is compared with the accepted tables, which takes no query.
const reviewInterval = time.Second

var errTableAccepted = errclass.Transient.Problem(pinnedsql.ReasonChanged, "the rows of a new outbox table can now be sent")

// reviewTables examines the tables that join, even if they have no new event. It ends the session once the next one can send more.
func (s *stream) reviewTables(ctx context.Context) {
	j := &s.joining
	failures := newMonitorLog(s.report.log, "cannot examine the existing rows of a new table", "the existing rows of new tables can be examined again")
	var reviewed *start.Sample
	for logged := ""; ; {
		if sample := s.report.board.read().slotSample; sample != reviewed && sample != nil && sample.Err == nil {
			reviewed = sample
			if gone := j.firstMissingFrom(sample.Facts.Tables); gone != 0 || j.NeedsReview(sample.Facts.Tables) {
				err := s.review(ctx, gone)
				if ctx.Err() == nil {
					failures.observe(err)
				}
			}
		}
		due := j.Due()
		if (due != nil && j.snapshots.postponed() == nil) || slices.ContainsFunc(j.withheldEvents(), func(e withheldEvent) bool { return j.Accepts(e.table) }) {
			j.snapshots.examined.Store(&due)
			s.consumer.Abort(errTableAccepted) // draining would let a missing topic stop all others
			return
		}
		if choice := j.Choice(); errorText(choice) != logged && due == nil {
			if logged = errorText(choice); choice != nil {
				s.report.log.Error().Err(choice).Str("reason", progress.AboutExistingRows).Msg(progress.AwaitsChoiceMessage)
			}
		}
		if backoff.Sleep(ctx, reviewInterval) != nil {
			return
		}
	}
}
