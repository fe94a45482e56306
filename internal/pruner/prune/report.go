package prune

import (
	"context"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/pruner/catalog"
)

// dryRunReport is the text that -dry-run prints for one table.
type dryRunReport []string

func (r *dryRunReport) add(label, value string) {
	*r = append(*r, fmt.Sprintf("  %-34s %s\n", label, value))
}

func (r *dryRunReport) addCount(label string, n int64) { r.add(label, strconv.FormatInt(n, 10)) }

// report prints what a pass would do. It reads the whole table.
func (s *pass) report(ctx context.Context, parts []catalog.Partition) error {
	text := dryRunReport{s.table.String() + " (dry run, nothing is deleted)\n"}
	var counts rowCounts
	err := s.scan(ctx, func(ctx context.Context) (err error) {
		if counts, err = s.countRows(ctx); err != nil {
			return err
		}
		return s.reportRows(ctx, &text, counts)
	})
	if err != nil {
		return err
	}
	for _, part := range parts {
		if s.cfg.Partitions != Keep && s.expired(part) {
			text.add("partition "+part.String(), "would be "+string(s.cfg.Partitions.event())+" if all of its rows are proven")
		}
	}
	for _, part := range futurePartitions(s.table.Name, parts, s.cfg.Ahead, s.now) {
		text.add("partition "+part.String(), "would be created")
	}
	text = append(text, s.explainCounts(counts)...)
	if _, err := io.WriteString(s.cfg.Out, strings.Join(text, "")); err != nil {
		return fmt.Errorf("print the report: %w", err)
	}
	return nil
}

// rowCounts divides a table's rows by what a pass would do with them.
type rowCounts struct {
	all int64
	old int64 // older than the retention; each of them is needed, unproven or deleted

	needed      int64 // a relay has not confirmed them, or may read them again
	forRecovery int64 // the part of needed that slot recovery keeps
	unproven    int64
	deleted     int64
}

func (s *pass) countRows(ctx context.Context) (c rowCounts, _ error) {
	forRecovery := "false"
	for relay := range s.progress {
		forRecovery += " OR " + s.cfg.Progress.Store(relay, s.table).NeededForRecovery()
	}
	err := s.conn.QueryRow(ctx, fmt.Sprintf(`SELECT count(*), count(*) FILTER (WHERE %[1]s),
		count(*) FILTER (WHERE %[1]s AND (%[2]s) IS NOT TRUE), count(*) FILTER (WHERE %[1]s AND (%[3]s)),
		count(*) FILTER (WHERE %[2]s AND NOT %[4]s), count(*) FILTER (WHERE %[2]s AND %[4]s) FROM %[5]s`,
		s.old, s.aged, forRecovery, s.safe, s.table.SQL())).
		Scan(&c.all, &c.old, &c.needed, &c.forRecovery, &c.unproven, &c.deleted)
	if err != nil {
		return c, fmt.Errorf("count the rows of %s: %w", s.table.Name, err)
	}
	return c, nil
}

func (s *pass) reportRows(ctx context.Context, text *dryRunReport, counts rowCounts) error {
	text.addCount("rows", counts.all)
	if s.target.inbox {
		text.addCount("older than -inbox.retention", counts.old)
	} else {
		text.addCount("older than -retention", counts.old)
		if counts.needed > 0 {
			text.addCount("of these still needed by a relay", counts.needed)
		}
		text.addCount("of these not proven to be relayed", counts.unproven)
	}
	text.addCount("would be deleted", counts.deleted)
	if s.rowTime == nil {
		return nil
	}
	oldest, err := s.oldestRow(ctx, "NOT ("+s.aged+" AND "+s.safe+")")
	if !oldest.IsZero() {
		text.add("oldest row that is kept", oldest.UTC().Format(time.RFC3339))
	}
	return err
}

// explainCounts returns a line for each cause that keeps rows, and that the counts do not show.
func (s *pass) explainCounts(counts rowCounts) (lines []string) {
	if s.rowTime == nil && counts.old < counts.all {
		lines = append(lines, "  A row's age counts from the first pass that saw it, not from its creation. A dry run does not start that clock.\n")
	}
	if counts.forRecovery > 0 {
		lines = append(lines, "  Slot recovery needs the newest delivered row, so that row stays until a later event is delivered.\n")
	}
	if newest := min(counts.forRecovery, int64(len(s.progress))); counts.needed > newest { // each relay has one newest row
		lines = append(lines, "  Rows stay while a relay has not confirmed them, a dead letter needs them, or an older write transaction is open.\n")
	}
	return lines
}
