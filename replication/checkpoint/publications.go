package checkpoint

import (
	"context"
	"math"
	"slices"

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

// publicationsChanged reports whether the row has a version, and it is not the current one.
func publicationsChanged(row *progress.Row, current map[uint32]string) bool {
	return row.State.Publications != "" && row.State.Publications != current[row.OID]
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
		current, err := dbstate.PublicationVersions(ctx, s.link.conn, progress.OIDs(rows)) // the last survey may be outdated
		if err != nil {
			return err
		}
		for _, row := range rows {
			t := s.tables[row.OID]
			if t == nil || !t.mixed || !row.HasCheckpoint() || !publicationsChanged(&row, current) {
				continue
			}
			unchanged, err := dbstate.PublicationUnchanged(ctx, s.link.conn, s.stream.Publication, row.OID, row.State.Publications)
			if err != nil {
				return err
			}
			if !unchanged {
				found = t
				break
			}
		}
		return nil
	})
	return found, err
}
