package prune

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/cmd/outbox-pruner/internal/catalog"
	"github.com/outbox-relay/outbox-relay/cmd/outbox-pruner/internal/proof"
	"github.com/outbox-relay/outbox-relay/replication"
)

// pass is one pass over one table.
type pass struct {
	*Pruner
	conn   *pgx.Conn
	table  *catalog.Table
	ledger *proof.Ledger
	now    time.Time // the server's clock when it was looked at

	until proof.XID // rows of transactions below it are old enough
	aged  string    // the same as SQL
	safe  string    // SQL that holds for rows that are relayed

	deleted, unproven int64
	held              error // why rows or partitions that should have gone are left to the next pass
}

// lockSpace keeps the pruner's advisory locks apart from others': the letters obpr, above a table's OID.
const lockSpace = 0x6f627072 << 32

// pass makes one pass over a table. Another pruner's pass in its place is a success.
func (p *Pruner) pass(ctx context.Context, conn *pgx.Conn, name replication.Name) error {
	table, err := catalog.ReadTable(ctx, conn, name)
	if err != nil {
		return err
	}
	// The lock goes with the connection.
	_, err = conn.Exec(ctx, `SELECT pg_catalog.pg_advisory_lock($1)`, int64(lockSpace)|int64(table.OID))
	if isLocked(err) {
		p.log.Info().Stringer("table", name).Msg("another pruner is at work on the table, nothing to do")
		return nil
	}
	if err != nil {
		return fmt.Errorf("keep other pruners from %s: %w", name, err)
	}
	s := &pass{Pruner: p, conn: conn, table: table}
	parts, err := s.readPartitions(ctx) // first, because what it may ask for ends a proof
	if err != nil {
		return err
	}
	late, err := s.prove(ctx)
	if err != nil {
		return err
	}
	if p.cfg.DryRun {
		return errors.Join(s.report(ctx, parts), late)
	}
	if err := s.work(ctx, parts); err != nil {
		return err
	}
	switch {
	case late != nil:
		return late
	case p.cfg.Once && s.held != nil: // there is no next pass; a daemon has its own, and need not hurry to it
		return s.held
	}
	p.cfg.Metrics.success.WithLabelValues(table.String()).SetToCurrentTime()
	return nil
}

// prove brings the table's ledger up to date and finds out which rows go. If the slots are late, these are the ones that were proven
// before.
func (s *pass) prove(ctx context.Context) (late, err error) {
	if s.ledger, err = s.loadLedger(ctx); err != nil {
		return nil, err
	}
	if late = s.mark(ctx); late != nil && replication.Reason(late) != slotLag {
		return nil, late
	}
	if err := s.outOfReach(ctx); err != nil {
		return nil, err
	}
	s.until = s.ledger.EndedBefore(s.now.Add(-s.cfg.Retention))
	s.aged, s.safe = s.until.Before(), s.ledger.Proven()
	if !s.cfg.AssumeBefore.IsZero() {
		s.safe = "(" + s.safe + " OR " + s.ledger.BegunBefore(s.cfg.AssumeBefore).Before() + ")"
	}
	return late, s.saveLedger(ctx)
}

// outOfReach looks, every 2^30 transactions, for rows so old that their transaction could soon be taken for a young one. It reads
// the whole table.
func (s *pass) outOfReach(ctx context.Context) error {
	if !s.ledger.CheckDue() {
		return nil
	}
	var found bool
	err := s.unhurried(ctx, func(tx pgx.Tx) error {
		return tx.QueryRow(ctx, "SELECT EXISTS (SELECT FROM "+s.table.SQL()+" WHERE "+proof.OutOfReach+")").Scan(&found)
	})
	if err != nil {
		return fmt.Errorf("look for rows of %s from 2^31 transactions ago: %w", s.table.Name, err)
	}
	if found {
		return replication.Human.Problem("ancient", "table %s has rows from more than 2^31 transactions ago, which cannot be told from young ones any more; "+
			"if they are relayed, run: DELETE FROM %s WHERE %s", s.table.Name, s.table.SQL(), proof.OutOfReach)
	}
	s.ledger.Checked = s.ledger.Newest
	return nil
}

// unhurried runs something that may read a whole table.
func (s *pass) unhurried(ctx context.Context, do func(pgx.Tx) error) error {
	return pgx.BeginFunc(ctx, s.conn, func(tx pgx.Tx) error {
		if _, err := tx.Exec(ctx, "SET LOCAL statement_timeout = 0"); err != nil {
			return err
		}
		return do(tx)
	})
}

// work deletes.
func (s *pass) work(ctx context.Context, parts []partition) error {
	began := time.Now()
	leaves, err := s.prunePartitions(ctx, parts)
	if err != nil {
		return err
	}
	// Rows become old mark by mark. While no mark has, there is nothing to read the table for.
	if s.until > s.ledger.Walked || !s.cfg.AssumeBefore.IsZero() {
		if err := s.walk(ctx, leaves); err != nil {
			return err
		}
		s.tellUnproven()
		if s.held == nil {
			s.ledger.Walked = s.until
			if err := s.saveLedger(ctx); err != nil {
				return err
			}
		}
	}
	e := s.log.Debug()
	if s.deleted > 0 || s.cfg.Once {
		e = s.log.Info()
	}
	e.Stringer("table", s.table.Name).Int64("deleted", s.deleted).Int64("kept_unproven", s.unproven).Str("took", time.Since(began).Round(time.Millisecond).String()).Msg("pruned")
	if s.held != nil {
		s.log.Warn().Err(s.held).Stringer("table", s.table.Name).Msg("not everything could go, the next pass tries again")
	}
	return s.tellUpdates(ctx)
}

// tellUnproven tells of rows that stay for good. They are no longer than the retention behind a moment at which all slots had confirmed, so
// that a relay that is late is not the reason.
func (s *pass) tellUnproven() {
	s.cfg.Metrics.unproven.WithLabelValues(s.table.String()).Set(float64(s.unproven))
	if s.unproven > 0 && s.once("unproven "+s.table.String()) {
		s.log.Warn().Stringer("table", s.table.Name).Int64("rows", s.unproven).
			Str("remedy", "-once -assume.relayed.before "+s.ledger.Since().UTC().Format(time.RFC3339Nano)).
			Msg("old rows are kept, because nothing proves that they were relayed. If you know that they were, run the pruner with the options in remedy")
	}
}

// tellUpdates warns of what a proof cannot see.
func (s *pass) tellUpdates(ctx context.Context) error {
	var updated bool
	err := s.conn.QueryRow(ctx, `SELECT EXISTS (SELECT FROM pg_catalog.pg_stat_all_tables WHERE relid = ANY ($1) AND n_tup_upd > 0)`, slices.Collect(maps.Keys(s.ledger.Leaves))).Scan(&updated)
	if err != nil {
		return fmt.Errorf("ask whether rows of %s were updated: %w", s.table.Name, err)
	}
	if updated && s.once("updates "+s.table.String()) {
		s.log.Warn().Stringer("table", s.table.Name).
			Msg("rows of the outbox were updated, say PostgreSQL's statistics: an updated row counts as inserted then, so that it stays for longer, or if its insert was never relayed, not for good")
	}
	return nil
}

// progressEvery is how often a long walk says how far it is.
const progressEvery = 10 * time.Second

// walk goes once through the pages of a table's leaves, in the order in which they lie on disk, and deletes the rows that are old and
// relayed. That needs no index and no key, and touches each page once. A step is one transaction, and goes through the same pages of
// all leaves at once, because rights on a table say nothing of its partitions by their own names.
func (s *pass) walk(ctx context.Context, leaves []uint32) error {
	pages, err := catalog.Pages(ctx, s.conn, leaves)
	if err != nil {
		return err
	}
	told := time.Now()
	step := max(1, s.cfg.BatchPages/max(1, len(leaves)))
	for page := 0; page < pages; page += step {
		began := time.Now()
		deleted, err := s.step(ctx, leaves, page, page+step)
		if isLocked(err) {
			s.held = replication.Transient.Problem("lock", "a transaction holds rows, pg_locks shows whose: %w", err)
			continue
		}
		if err != nil {
			return err
		}
		s.cfg.Metrics.rows.WithLabelValues(s.table.String()).Add(float64(deleted))
		if time.Since(told) >= progressEvery {
			told = time.Now()
			s.log.Info().Stringer("table", s.table.Name).Int64("deleted", s.deleted).Int("percent", 100*page/pages).Msg("pruning")
		}
		if deleted == 0 {
			continue
		}
		// At most half of the time is spent deleting, however slow the server is.
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(max(s.cfg.Pause, time.Since(began))):
		}
	}
	return nil
}

// step deletes what may go of some pages, and counts what is old enough and stays. A row that somebody has updated meanwhile has another
// transaction, and is judged by that.
func (s *pass) step(ctx context.Context, leaves []uint32, from, to int) (deleted int64, err error) {
	var unproven int64
	err = s.conn.QueryRow(ctx, fmt.Sprintf(`WITH gone AS (DELETE FROM %[1]s WHERE %[2]s AND %[3]s RETURNING 1)
		SELECT (SELECT count(*) FROM gone), (SELECT count(*) FROM %[1]s WHERE %[2]s AND NOT %[3]s)`,
		s.table.SQL(), "ctid >= $1::text::tid AND ctid < $2::text::tid AND tableoid = ANY ($3) AND "+s.aged, s.safe),
		fmt.Sprintf("(%d,0)", from), fmt.Sprintf("(%d,0)", to), leaves).Scan(&deleted, &unproven)
	if err != nil {
		return 0, fmt.Errorf("delete rows of %s: %w", s.table.Name, err)
	}
	s.deleted += deleted
	s.unproven += unproven
	return deleted, nil
}

// report prints what a pass would do. It reads the whole table.
func (s *pass) report(ctx context.Context, parts []partition) error {
	var rows, aged, unproven int64
	err := s.unhurried(ctx, func(tx pgx.Tx) error {
		return tx.QueryRow(ctx, fmt.Sprintf("SELECT count(*), count(*) FILTER (WHERE %s), count(*) FILTER (WHERE %s AND NOT %s) FROM %s", s.aged, s.aged, s.safe, s.table.SQL())).
			Scan(&rows, &aged, &unproven)
	})
	if err != nil {
		return fmt.Errorf("count the rows of %s: %w", s.table.Name, err)
	}
	text := fmt.Sprintf(`%s (dry run, nothing is deleted)
  rows                               %d
  older than -retention              %d
  of these not proven to be relayed  %d
  would be deleted                   %d
`, s.table.Name, rows, aged, unproven, aged-unproven)
	for _, part := range parts {
		if part.over {
			text += fmt.Sprintf("  partition %s would be dropped if all of its rows are proven\n", part)
		}
	}
	if _, err := fmt.Fprint(s.cfg.Out, text); err != nil {
		return fmt.Errorf("print the report: %w", err)
	}
	return nil
}
