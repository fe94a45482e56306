package prune

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/base/loglimit"
	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/internal/process/daemon"
	"github.com/outbox-relay/outbox-relay/internal/pruner/catalog"
)

// walk deletes expired, delivered rows in physical order, which needs no index or key. Each step covers
// the same pages of all leaves, because privileges on a table do not extend to its partitions by name.
func (s *pass) walk(ctx context.Context, leaves []uint32) error {
	width := s.cfg.stepWidth(len(leaves))
	starts, planned, err := s.planByPosition(ctx, leaves, width)
	if err == nil && !planned {
		err = s.scan(ctx, func(ctx context.Context) (err error) {
			starts, err = s.planWalk(ctx, leaves, width)
			return err
		})
	}
	if err != nil {
		return err
	}
	pace, stride := newPacer(), s.newStride()
	defer s.updateStatus(func(t *TableStatus) { t.Pruning, t.Deleted, t.Remaining = false, s.deleted, 0 })
	var progressLog loglimit.Limiter
	progressLog.Allow(time.Now()) // a short walk logs no progress
	var locked, referenced error  // each keeps only the rows of its steps
	for i := 0; i < len(starts); {
		remaining := s.deleted * int64(len(starts)-i) / int64(max(1, i))
		s.updateStatus(func(t *TableStatus) { t.Pruning, t.Deleted, t.Remaining = true, s.deleted, remaining })
		steps := stride.take(starts[i:], width)
		pages := pageRange{leaves: leaves, from: starts[i], to: starts[i] + steps*width}
		deletedBefore := s.deleted
		took, err := s.prunePages(ctx, pages)
		switch {
		case stride.retries(steps, err):
			if err := s.pause(ctx, took); err != nil {
				return err
			}
			continue
		case isLocked(err) && locked == nil:
			blockers := pgsession.RowBlockers(ctx, s.conn, s.table.SQL(), pages.condition(), leaves)
			locked = blockers.Explain(fmt.Errorf("%w; another transaction holds rows locked", err))
		case isLocked(err):
		case hasCode(err, foreignKeyViolation):
			referenced = err
		case err != nil:
			return err
		}
		if s.deleted > deletedBefore { // prunePages has paused
			pace = newPacer()
			stride.adapt(steps, took)
		} else if err := pace.step(ctx, s.pause); err != nil {
			return err
		}
		i += steps
		if progressLog.Allow(time.Now()) {
			s.log.Info().Stringer("table", s.table.Name).Int64("deleted", s.deleted).Int64("rest_estimate", remaining).
				Int("percent", 100*i/len(starts)).Msg("pruning")
		}
	}
	if locked != nil {
		s.hold(&errclass.Problem{Reason: "lock", Err: locked})
	}
	if referenced != nil {
		const reason = "foreign_key"
		s.cfg.Metrics.failures.WithLabelValues(reason).Inc()
		s.hold(&errclass.Problem{Class: errclass.Human, Reason: reason, Err: explainReference(referenced, "expired rows")})
	}
	return nil
}

// planWalk returns the first page of each step. An index on the row time narrows them to those with expired rows.
func (s *pass) planWalk(ctx context.Context, leaves []uint32, width int) (starts []int, err error) {
	if s.rowTime == nil || !s.rowTime.Indexed {
		pages, err := catalog.Pages(ctx, s.conn, leaves)
		for page := 0; page < pages; page += width {
			starts = append(starts, page)
		}
		return starts, err
	}
	err = s.conn.QueryRow(ctx, "SELECT ARRAY(SELECT DISTINCT (ctid::text::point)[0]::int8 / $2 * $2 FROM "+s.table.SQL()+
		" WHERE tableoid = ANY ($1) AND "+s.aged+" ORDER BY 1)", leaves, width).Scan(&starts)
	if err != nil {
		return nil, fmt.Errorf("find the expired rows of %s: %w", s.table.Name, err)
	}
	return starts, nil
}

// pageRange is the pages [from, to) of some leaves.
type pageRange struct {
	leaves   []uint32
	from, to int
}

// condition selects the rows of the pages, with the leaves as $1.
func (p pageRange) condition() string {
	return fmt.Sprintf("ctid >= '(%d,0)' AND ctid < '(%d,0)' AND tableoid = ANY ($1)", p.from, p.to)
}

// prunePages deletes from a page range, in as many transactions as -batch.size requires. It returns the duration of the last one.
func (s *pass) prunePages(ctx context.Context, pages pageRange) (time.Duration, error) {
	sql := s.deleteSQL(pages)
	for {
		began := time.Now()
		var deleted, unproven int64
		err := s.transact(ctx, func(ctx context.Context) error {
			return s.conn.QueryRow(ctx, sql, pages.leaves).Scan(&deleted, &unproven)
		})
		took := time.Since(began)
		if err == nil && deleted > 0 {
			s.deleted += deleted
			s.cfg.Metrics.observeBatch(s.table.String(), deleted, took)
		}
		// At most half of the time is spent deleting, however slow the server is, and even if it is rolled back.
		if deleted > 0 && err == nil || hasCode(err, foreignKeyViolation) {
			if err := s.pause(ctx, max(s.cfg.Pause, took)); err != nil {
				return took, err
			}
		}
		if err != nil {
			return took, s.deleteError(ctx, err)
		}
		if s.cfg.BatchSize == 0 || deleted < int64(s.cfg.BatchSize) {
			s.unproven += unproven
			return took, nil
		}
	}
}

// deleteError adds the repair if PostgreSQL rejects the DELETE for lack of a replica identity.
func (s *pass) deleteError(ctx context.Context, err error) error {
	const objectNotInPrerequisiteState = "55000"
	err = fmt.Errorf("delete rows of %s: %w", s.table.Name, err)
	if !hasCode(err, objectNotInPrerequisiteState) {
		return err
	}
	problems, lookupErr := query(ctx, &s.session, func(ctx context.Context, conn *pgx.Conn) (map[uint32]error, error) {
		return dbstate.CheckDeletes(ctx, conn, []uint32{s.table.OID})
	})
	members := daemon.Apart(problems[s.table.OID])
	if lookupErr != nil || members == nil {
		return err
	}
	var statements []string
	for _, problem := range members {
		statement := repair.Explain(problem).Repair
		if statement == "" { // only the operator can choose its key
			return fmt.Errorf("%w; %w", err, problem)
		}
		statements = append(statements, statement)
	}
	return repair.SQL(fmt.Errorf("%w; %s", err, repair.Explain(members[0]).Cause), statements...)
}

// deleteSQL deletes one batch, and counts the deleted and the unproven rows. A row that is updated
// concurrently is evaluated again under its new transaction ID.
func (s *pass) deleteSQL(pages pageRange) string {
	// coalesce keeps the planner from choosing the time index over the page range.
	expired := pages.condition() + " AND coalesce(" + s.aged + ", false)"
	due := expired + " AND " + s.safe
	if s.cfg.BatchSize > 0 {
		due += fmt.Sprintf(" AND (tableoid, ctid) IN (SELECT tableoid, ctid FROM %s WHERE %s LIMIT %d)", s.table.SQL(), due, s.cfg.BatchSize)
	}
	// The proof is expensive, so it is evaluated again only if a row is left.
	return fmt.Sprintf(`WITH gone AS (DELETE FROM %[1]s WHERE %[2]s RETURNING 1)
		SELECT count(*), CASE WHEN count(*) = (SELECT count(*) FROM %[1]s WHERE %[5]s) THEN 0
			ELSE (SELECT count(*) FROM %[1]s WHERE %[3]s AND NOT %[4]s) END FROM gone`, s.table.SQL(), due, expired, s.safe, pages.condition())
}
