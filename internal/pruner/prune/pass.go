package prune

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/internal/postgres/sqlstate"
	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/internal/pruner/catalog"
	"github.com/outbox-relay/outbox-relay/internal/pruner/proof"
)

// pass is one pass over one table.
type pass struct {
	session
	target  target
	table   *catalog.Table
	rowTime *rowTime // nil if the age is observed
	parts   []catalog.Partition
	began   time.Time
	now     time.Time // the server's clock when it was looked at

	// These are unset for an inbox.
	ledger   *proof.Ledger
	progress map[string]progress.Row     // of the relays that keep theirs current
	coverage map[string]catalog.Coverage // by relay, where the proof depends on its publication
	layout   *catalog.Layout
	evidence *proof.Evidence           // from before the mark
	seen     map[string]proof.Sighting // the relays once they had passed the mark; nil until then
	search   prunedSearch

	unlistedSlots []string         // that may stream the table
	readers       []catalog.Reader // the progress rows of all relays, after the mark
	baseline      *baseline        // nil unless the pass waits for unlisted relays
	needs         needs

	until    proof.XID // only rows of transactions below it can be expired
	old      string    // SQL that holds for rows older than the retention; it only feeds explanations
	aged     string    // SQL that holds for expired rows
	safe     string    // SQL that holds for delivered rows
	released string    // SQL that holds for rows that no progress row still needs

	ledgerChanged     bool // the ledger must be saved although the pass has failed
	locked            bool // the session holds the table's advisory lock
	deleted, unproven int64
	held              error // why rows or partitions that should have gone are left to the next pass
	late              error // why nothing new was proven; rows with an earlier proof are still deleted
	err               error // what ended the pass
}

// prepare checks the table and loads what is known of it.
func (s *pass) prepare(ctx context.Context) (err error) {
	if s.table == nil {
		return errclass.Configuration.Problem(repair.ReasonNoTable,
			"table %s does not exist in database %q; check %s or %s, which expect schema.table",
			s.target.name, s.conn.Config().Database, repair.Option("table.include.list"), repair.Option("inbox.table"))
	}
	s.rowSecurity = s.table.RowSecurity
	if err := s.table.Check(s.conn.Config().User); err != nil {
		return err
	}
	s.warnAboutSequenceNumbers()
	if s.target.ageBy != ByObserved {
		err := s.transact(ctx, func(ctx context.Context) (err error) {
			s.rowTime, err = s.readRowTime(ctx)
			return err
		})
		if err != nil {
			return err
		}
	}
	s.logPolicy()
	// Partitions are created first: the application needs them even while nothing can be proven,
	// and the ledger must see a partition before its first row.
	if s.parts, err = s.preparePartitions(ctx); err != nil {
		return err
	}
	if s.target.inbox {
		s.old = s.rowTime.before(s.cutoff())
		s.aged, s.safe = s.old, "true"
		return nil
	}
	s.search = prunedSearch{resting: time.Now().Before(s.nextSearch[s.table.String()]), cleared: map[string]bool{}}
	return s.transact(ctx, s.loadLedger)
}

// finish deletes or reports the rows that may go. Another pruner's pass in its place is a success.
func (s *pass) finish(ctx context.Context) error {
	if s.cfg.DryRun {
		return errors.Join(s.report(ctx, s.parts), s.late)
	}
	return s.exclusively(ctx, func(ctx context.Context) error {
		if err := cmp.Or(s.work(ctx, s.parts), s.late); err != nil {
			return err
		}
		if s.cfg.Once && s.held != nil { // there is no next pass; a daemon has its own, and need not hurry to it
			return s.held
		}
		if s.needs.stalled != nil {
			return s.needs.stalled
		}
		s.cfg.Metrics.duration.WithLabelValues(s.table.String()).Set(time.Since(s.began).Seconds())
		s.cfg.Metrics.success.WithLabelValues(s.table.String()).SetToCurrentTime()
		return nil
	})
}

// hold adds a reason why something is left to the next pass.
func (s *pass) hold(problem *errclass.Problem) {
	if s.held != nil { // isLocked sees the first server error, which must be the newest
		problem.Class, problem.Err = max(problem.Class, errclass.Of(s.held)), errors.Join(problem.Err, s.held)
	}
	s.held = problem
}

// cutoff is the time before which rows are expired.
func (s *pass) cutoff() time.Time { return s.now.Add(-s.target.retention) }

// work removes expired partitions and rows.
func (s *pass) work(ctx context.Context, parts []catalog.Partition) error {
	all, err := s.leaves(ctx)
	if err != nil {
		return err
	}
	leaves := s.prunePartitions(ctx, parts, slices.Clone(all))
	if s.walkDue() {
		if err := s.walk(ctx, leaves); err != nil {
			return err
		}
		s.reportUnproven()
		if s.rowTime == nil && s.held == nil {
			s.ledger.Walked, s.ledger.Kept = s.until, s.needs.kept
			if err := s.transact(ctx, s.saveLedger); err != nil {
				return err
			}
		}
	}
	s.logResult()
	measure := func(ctx context.Context) error {
		if err := s.measure(ctx, all); err != nil {
			return err
		}
		return s.explainNothingDeleted(ctx)
	}
	// The metrics can wait for the next pass. The search for the oldest row times out if very many dead rows precede it.
	if err := s.transact(ctx, measure); !isLocked(err) && !sqlstate.Is(err, sqlstate.QueryCanceled) {
		return err
	}
	return nil
}

// leaves returns the relations that hold the table's rows.
func (s *pass) leaves(ctx context.Context) ([]uint32, error) {
	if s.layout == nil {
		layouts, err := query(ctx, &s.session, func(ctx context.Context, conn *pgx.Conn) (map[uint32]*catalog.Layout, error) {
			return catalog.ReadLayouts(ctx, conn, []uint32{s.table.OID})
		})
		if err != nil {
			return nil, err
		}
		s.layout = layouts[s.table.OID]
	}
	return slices.Sorted(maps.Keys(s.layout.Leaves)), nil
}

// walkDue reports whether rows may have expired or been released since the last walk. Observed ages advance only mark by mark.
func (s *pass) walkDue() bool {
	newAssumption := !s.cfg.AssumeBefore.IsZero() && s.once("assumed "+s.table.String())
	return s.rowTime != nil || s.until > s.ledger.Walked || newAssumption || !slices.Equal(s.needs.kept, s.ledger.Kept)
}
