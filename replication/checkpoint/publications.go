package checkpoint

import (
	"context"
	"math"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/progress"
)

// publicationChange is the latest version of a table's publications. A row that was written before it may have bypassed
// the stream. A recovery suspects that only if the stored version is outdated, so the new one is not stored until the
// cursor covers every such row.
type publicationChange struct {
	version string
	upTo    int64 // no earlier row has a higher position
}

func (t *table) notePublications(version string) {
	if version != t.published.version {
		t.published = publicationChange{version: version, upTo: math.MaxInt64}
	}
	if t.state.Publications == "" { // without any version, a recovery would not notice the next change either
		t.state.Publications, t.dirty = version, true
	}
}

// storePublicationsIfCovered needs a sample that was taken after notePublications.
func (t *table) storePublicationsIfCovered() {
	if t.due { // the table has not been visited, so its sample is outdated
		return
	}
	t.published.upTo = min(t.published.upTo, t.sample)
	if t.state.Publications != t.published.version && t.cursor.Settled() >= t.published.upTo {
		t.state.Publications, t.dirty = t.published.version, true
	}
}

// changedPublication returns the tables for which the slot's publication has changed since their rows stored a version.
// Only that publication decides what the slot holds, so those of other programs do not count. It must run in a transaction.
func (c *config) changedPublication(ctx context.Context, conn *pgx.Conn, rows []progress.Row) (map[uint32]bool, error) {
	current, err := dbstate.PublicationVersions(ctx, conn, progress.OIDs(rows))
	if err != nil {
		return nil, err
	}
	changed := make(map[uint32]bool)
	for _, row := range rows {
		if stored := row.State.Publications; stored != "" && stored != current[row.OID] {
			unchanged, err := dbstate.PublicationUnchanged(ctx, conn, c.SlotPublication, row.OID, stored)
			if err != nil {
				return nil, err
			}
			changed[row.OID] = !unchanged
		}
	}
	return changed, nil
}

// findUncomparable returns a table whose positions are being reused, and for which the stream's publication has changed since
// the stored checkpoint, or nil. Rows may have bypassed the stream, and the comparison cannot tell them from delivered ones.
func (s *Session) findUncomparable(ctx context.Context) (found *table, _ error) {
	if !s.cfg.Recover || !slices.ContainsFunc(s.sorted(), func(t *table) bool { return t.mixed }) {
		return nil, nil
	}
	rows, err := s.load(ctx)
	if err != nil {
		return nil, err
	}
	err = s.transact(ctx, func(ctx context.Context) error {
		changed, err := s.cfg.changedPublication(ctx, s.link.conn, rows) // the last survey may be outdated
		for _, row := range rows {
			if t := s.tables[row.OID]; t != nil && t.mixed && row.HasCheckpoint() && changed[row.OID] {
				found = t
				break
			}
		}
		return err
	})
	return found, err
}
