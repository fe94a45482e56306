package prune

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/pruner/catalog"
)

// createPartitions creates the partitions that -partitions.ahead calls for. A failure does not stop the
// pass, because pruning the default partition may be what resolves it.
func (s *pass) createPartitions(ctx context.Context, existing []catalog.Partition) {
	newest, ok := template(existing)
	if !ok && s.cfg.Ahead > 0 {
		s.deferPartition(ctx, fmt.Errorf("cannot create partitions of %s: there is no bounded partition to use as a template; create the first one", s.table.Name))
	}
	for _, part := range futurePartitions(s.table.Name, existing, s.cfg.Ahead, s.now) {
		err := s.scan(ctx, func(ctx context.Context) error {
			_, err := s.conn.Exec(ctx, s.setOwnerRole()+fmt.Sprintf("CREATE TABLE %s PARTITION OF %s FOR VALUES FROM (%s) TO (%s)",
				part.SQL(), s.table.SQL(), timeLiteral(part.From), timeLiteral(part.To)))
			if err != nil || len(newest.Leaves) == 0 {
				return err
			}
			return catalog.Imitate(ctx, s.conn, newest.Leaves[0], part.Name)
		})
		if err == nil {
			s.recordPartition(part, created).Msg("partition created")
			continue
		}
		s.deferPartition(ctx, fmt.Errorf("create partition %s: %w", part, err))
		// Only a range whose rows are already in the default partition may be left out.
		if !hasCode(err, "23514") { // check_violation
			return
		}
	}
}

// template returns the partition that new ones imitate: the last of existing, if it has both bounds.
func template(existing []catalog.Partition) (newest catalog.Partition, ok bool) {
	if len(existing) > 0 {
		newest = existing[len(existing)-1]
	}
	return newest, !newest.From.IsZero()
}

// futurePartitions returns what is missing of the current partition and the ahead partitions after it.
func futurePartitions(table dbstate.Name, existing []catalog.Partition, ahead int, now time.Time) (missing []catalog.Partition) {
	newest, ok := template(existing)
	if ahead == 0 || !ok {
		return nil
	}
	for _, part := range existing {
		if part.From.After(now) {
			ahead--
		}
	}
	width := widthOf(newest)
	prefix, layout := namePattern(table, newest, width)
	for from := newest.To; ahead > 0; from = width.after(from) {
		to := width.after(from)
		if !to.After(now) {
			continue
		}
		if from.After(now) {
			ahead--
		}
		name := dbstate.Name{Schema: newest.Schema, Table: prefix + from.Format(layout)}
		if from.Add(-time.Hour).Hour() == from.Hour() { // the hour repeats when daylight saving time ends
			name.Table += "b"
		}
		missing = append(missing, catalog.Partition{Name: name, From: from, To: to})
	}
	return missing
}

// partitionWidth is a number of calendar months or days, or a fixed duration.
type partitionWidth struct {
	months, days int
	duration     time.Duration
}

func widthOf(part catalog.Partition) partitionWidth {
	const day = 24 * time.Hour
	from, to := part.From, part.To
	switch {
	case !isMidnight(from) || !isMidnight(to):
		return partitionWidth{duration: to.Sub(from)}
	case from.Day() == 1 && to.Day() == 1:
		return partitionWidth{months: (to.Year()-from.Year())*12 + int(to.Month()-from.Month())}
	}
	return partitionWidth{days: int(to.Sub(from).Round(day) / day)} // a day has 23 to 25 hours
}

func isMidnight(t time.Time) bool {
	return t.Equal(time.Date(t.Year(), t.Month(), t.Day(), 0, 0, 0, 0, t.Location()))
}

func (w partitionWidth) after(t time.Time) time.Time {
	if w.duration > 0 {
		return t.Add(w.duration)
	}
	return t.AddDate(0, w.months, w.days)
}

// nameLayouts are the date suffixes recognized in partition names, most precise first.
var nameLayouts = []string{
	"20060102150405", "200601021504", "2006010215", "2006_01_02_15", "20060102_15",
	"2006_01_02", "2006-01-02", "20060102", "2006_01", "2006-01", "200601",
}

// namePattern follows the newest partition's name if that ends with its start date.
func namePattern(table dbstate.Name, newest catalog.Partition, width partitionWidth) (prefix, layout string) {
	for _, layout := range nameLayouts {
		suffix := newest.From.Format(layout)
		if prefix, ok := strings.CutSuffix(newest.Table, suffix); ok && suffix != newest.To.Format(layout) {
			return prefix, layout
		}
	}
	if width.duration > 0 {
		return table.Table + "_p", "200601021504"
	}
	return table.Table + "_p", "20060102"
}
