package polling

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sort"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/internal/progress/cursor"
	"github.com/outbox-relay/outbox-relay/internal/progress/pinnedsql"
	"github.com/outbox-relay/outbox-relay/schema"
)

const (
	sightingEvery   = time.Second
	maxSightings    = 4096
	storedSightings = 8
)

// ages estimates how long a row has waited in the table. A row has no commit time, so the
// relay samples the table's highest position, and dates each row by the first sample that includes it.
type ages struct {
	sightings []progress.Sighting // ascending in position and time
	drainedAt int64               // unread rows were committed after this Unix millisecond
	sampledAt time.Time
}

// sample records that the table has rows up to highest, and forgets acknowledged samples.
func (a *ages) sample(highest int64, acked *cursor.Cursor, now time.Time) {
	if now.Sub(a.sampledAt) < sightingEvery {
		return
	}
	a.sampledAt = now
	if n := len(a.sightings); n > 0 {
		highest = max(highest, a.sightings[n-1].Position)
	}
	a.sightings = append(a.sightings, progress.Sighting{Position: highest, UnixMilli: now.UnixMilli()})
	a.sightings = slices.DeleteFunc(a.sightings, func(s progress.Sighting) bool {
		return s.Position <= acked.Settled() || s.Position <= acked.Done && s.UnixMilli <= a.drainedAt
	})
	if len(a.sightings) > maxSightings {
		a.sightings = thin(a.sightings, maxSightings/2)
	}
}

// drained records that every row that was visible at a given time has been read.
func (a *ages) drained(at time.Time) { a.drainedAt = at.UnixMilli() }

// firstSeen returns when the row at position was first known to exist.
func (a *ages) firstSeen(position int64, now time.Time) time.Time {
	i := sort.Search(len(a.sightings), func(i int) bool {
		return a.sightings[i].Position >= position && a.sightings[i].UnixMilli > a.drainedAt
	})
	if i == len(a.sightings) || a.sightings[i].UnixMilli >= now.UnixMilli() {
		return now
	}
	return a.sightings[i].Time()
}

// summary returns the samples to store, so that a restart does not hide a backlog's age.
func (a *ages) summary() []progress.Sighting { return thin(a.sightings, storedSightings) }

// thin keeps n evenly spaced samples, including the first and the last.
func thin(all []progress.Sighting, n int) []progress.Sighting {
	if len(all) <= n {
		return all
	}
	kept := make([]progress.Sighting, n)
	for i := range kept {
		kept[i] = all[i*(len(all)-1)/(n-1)]
	}
	return kept
}

// sampleBacklog keeps sampling while reading is paused. It skips a table that is locked or
// has changed, which must not interrupt the events in flight.
func (s *Source) sampleBacklog(ctx context.Context) error {
	if time.Since(s.all.readAt) >= sightingEvery {
		if err := s.all.read(ctx, s.conn, s.outboxes); err != nil {
			return err
		}
	}
	ctx, cancel := pinnedsql.Bound(ctx)
	defer cancel()
	for _, o := range s.outboxes {
		if !o.available() || o.idle() || time.Since(o.ages.sampledAt) < sightingEvery {
			continue
		}
		highest := o.read.Done
		err := pinnedsql.Transact(ctx, s.conn, pinnedsql.Statement{
			SQL:    o.numbered.SQL(`SELECT $position FROM $outbox WHERE $position > $1::int8 ORDER BY 1 DESC LIMIT 1`),
			Params: [][]byte{pinnedsql.Integer(highest)},
			Row: func(values [][]byte) (err error) {
				highest, err = cursor.Parse(schema.Datum{Bytes: values[0]})
				return err
			},
		})
		if err != nil && (s.conn.IsClosed() || !errors.As(err, new(*pgconn.PgError))) {
			return fmt.Errorf("read the highest position of %s: %w", o, err)
		}
		expected := pgsession.IsLockTimeout(err) || errclass.Reason(pinnedsql.Classify(err)) == pinnedsql.ReasonChanged
		if err != nil && !expected && o.ageLog.Allow(time.Now()) {
			s.cfg.Log.Warn().Err(err).Stringer("table", o).Msg("cannot measure the age of the waiting events")
		}
		o.ages.sample(highest, &o.acked, time.Now())
		o.stale = true
	}
	return nil
}
