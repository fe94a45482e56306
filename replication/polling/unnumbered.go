package polling

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/internal/progress/cursor"
	"github.com/outbox-relay/outbox-relay/internal/progress/pinnedsql"
)

const (
	// maxUnnumbered bounds the rows that one search examines. All rows that predate the setup have position 0.
	maxUnnumbered = 100_000
	// unnumberedShare limits searching to one part in this many of the relay's time.
	unnumberedShare = 200
)

// unnumbered watches for new rows with a position below 1, as from an ORM that writes the column's zero value.
type unnumbered struct {
	searched bool
	inserted int64 // cursor.Activity.Inserted at the last search
	nextAt   time.Time
	found    int64
}

// warnAboutUnnumbered logs such rows whenever their number grows. Polling cannot send them.
func (s *Source) warnAboutUnnumbered(ctx context.Context, o *outbox, now cursor.Activity) error {
	u, started := &o.unnumbered, time.Now()
	if u.searched && u.inserted == now.Inserted {
		return nil
	}
	if started.Before(u.nextAt) {
		o.auditDue = true
		return nil
	}
	condition := o.numbered.UnnumberedSQL()
	var found int64
	var searched bool
	// The index orders equal positions by their place in the table, so new rows usually come first.
	sql := o.numbered.SQL(`SELECT count(*) FROM (SELECT xmin, $position FROM $outbox WHERE $position < 1
		ORDER BY $position DESC LIMIT $limit) newest WHERE `, "$limit", strconv.Itoa(maxUnnumbered)) + condition
	err := pinnedsql.OnTable(ctx, s.conn, func(ctx context.Context) error {
		// LIMIT does not count pruned rows, and they cannot be searched in steps, because they share their position.
		slow, err := cursor.UnlessSlow(ctx, s.conn, func() error {
			return s.conn.QueryRow(ctx, sql, pgsession.Mode(s.conn, sql)).Scan(&found)
		})
		if searched = !slow; slow {
			found = u.found
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("look for rows of %s with a position below 1: %w", o, err)
	}
	if found > u.found {
		o.log.Warn().Int64("rows", found).Err(repair.SQL(
			fmt.Errorf("the application must leave column %s to its default. "+
				"Rows from before the setup count too if they were merely updated, as by a poller that marks them as sent. "+
				"Numbering those would send them again after newer events, so their keys would end on an old event. "+
				"Only if all of these rows are undelivered events, number them to send them", s.cfg.Position),
			o.numbered.SQL(`UPDATE $outbox SET $position = DEFAULT WHERE `)+condition)).
			Msg("rows that may have been written after the setup have a position below 1, and are not sent")
	}
	*u = unnumbered{searched: searched, inserted: now.Inserted, nextAt: time.Now().Add(unnumberedShare * time.Since(started)), found: found}
	return nil
}
