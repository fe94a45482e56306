package source

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/internal/progress/cursor"
	"github.com/outbox-relay/outbox-relay/internal/progress/eligibility"
	"github.com/outbox-relay/outbox-relay/schema"
)

// polledPublication returns the publication that decides which generated columns a polled row has. In replication mode,
// polling stands in for the stream, and must send the same records. In polling mode, no publication may change them.
func (s *Settings) polledPublication() string {
	if s.Mode == progress.Polls {
		return ""
	}
	return s.Replication.Publication
}

// shapeReporter adds cursor.ShapeReporter to a poller's reporter.
type shapeReporter struct {
	deadLetterReporter
	settings Settings
}

var _ cursor.ShapeReporter = shapeReporter{}

func (r shapeReporter) Publication() string { return r.settings.polledPublication() }

func (r shapeReporter) Routable(rel *schema.Relation) error {
	return r.settings.Replication.Routable(rel)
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
