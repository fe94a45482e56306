package polling

import (
	"context"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/internal/progress/cursor"
	"github.com/outbox-relay/outbox-relay/internal/progress/eligibility"
)

// maxStandbySightings covers a takeover. Older rows are dated by the sightings that the leader has stored.
const maxStandbySightings = 128

// standbyAges dates the rows that are written while this relay waits for the lease. A leader that has
// failed stores no sighting of them, so they would look new after the takeover.
type standbyAges struct {
	reader    cursor.SequenceReader
	sampledAt time.Time
	byTable   map[uint32][]progress.Sighting
}

// sampleAsStandby reads the tables' sequences if that is due.
func (s *Source) sampleAsStandby(ctx context.Context, tables []*eligibility.Table) error {
	a := &s.standbyAges
	if time.Since(a.sampledAt) < sightingEvery {
		return nil
	}
	sequences := make([]uint32, len(tables))
	for i, t := range tables {
		sequences[i] = t.Position.SequenceOID
	}
	last, err := a.reader.Read(ctx, s.conn, sequences)
	if err != nil {
		return err
	}
	a.sampledAt = time.Now()
	for i, t := range tables {
		a.add(t.OID, last[i], a.sampledAt)
	}
	return nil
}

func (a *standbyAges) add(table uint32, last int64, now time.Time) {
	seen := a.byTable[table]
	switch n := len(seen); {
	case last == cursor.Unreadable, n > 0 && last == seen[n-1].Position:
		return
	case n > 0 && last < seen[n-1].Position: // the sequence was set back
		seen = nil
	case n == maxStandbySightings:
		seen = seen[1:]
	}
	if a.byTable == nil {
		a.byTable = make(map[uint32][]progress.Sighting)
	}
	a.byTable[table] = append(seen, progress.Sighting{Position: last, UnixMilli: now.UnixMilli()})
}

// after returns a table's stored sightings, followed by this relay's own later ones of rows that are not delivered.
func (a *standbyAges) after(row *progress.Row) []progress.Sighting {
	all := row.State.Backlog
	for _, own := range a.byTable[row.OID] {
		n := len(all)
		if own.Position > row.Done && (n == 0 || (own.Position > all[n-1].Position && own.UnixMilli > all[n-1].UnixMilli)) {
			all = append(all, own)
		}
	}
	return all
}
