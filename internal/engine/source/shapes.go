package source

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/internal/progress/cursor"
	"github.com/outbox-relay/outbox-relay/internal/progress/eligibility"
)

// polledPublication returns the publication that decides which generated columns a polled row has. In replication mode,
// polling stands in for the stream, and must send the same records. In polling mode, no publication may change them.
func (s *Settings) polledPublication() string {
	if s.Mode == progress.Polls {
		return ""
	}
	return s.Replication.Publication
}

// readShapes returns what a poller would read from the tables.
func (s *Settings) readShapes(ctx context.Context, conn *pgx.Conn, tables []*eligibility.Table) ([]cursor.Shape, error) {
	shapes := cursor.NewShapes(conn, s.polledPublication())
	found := make([]cursor.Shape, len(tables))
	for i, t := range tables {
		numbered, err := cursor.Describe(ctx, conn, s.Polling.Position, t.OID)
		if err != nil {
			return nil, err
		}
		if found[i], err = shapes.Of(ctx, numbered, t.Relation); err != nil {
			return nil, err
		}
	}
	return found, nil
}
