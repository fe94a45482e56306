package pipeline_test

import (
	"context"
	"testing"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/engine/pipeline"
	"github.com/outbox-relay/outbox-relay/internal/engine/queue"
	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/replication"
	"github.com/outbox-relay/outbox-relay/replication/start"
	"github.com/outbox-relay/outbox-relay/router"
	"github.com/outbox-relay/outbox-relay/schema"
)

// The lookup of a new table's parent needs a connection of its own, but the watcher still has one.
func TestNewTableWaitsForTheWatcherIfItsLookupFails(t *testing.T) {
	t.Parallel()
	const newOID, parentOID = 5, 4
	for name, sampled := range map[string]start.Table{
		"outbox": {OID: newOID, Kind: "r", Chosen: true},
		"child":  {OID: parentOID, Kind: "r", Chosen: true, Parts: []uint32{newOID}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			sampled.Schema, sampled.Name = "public", "outbox"
			routes, err := router.New(router.DefaultOptions())
			must(t, err)
			catalog := pipeline.NewCatalog()
			config := pipeline.Config{Options: pipeline.Options{Router: routes}, Tables: dbstate.Filter{IncludeTables: list(t, "public.outbox")}}
			_, writer := queue.New(queue.Config{Limits: queue.Limits{Records: 16, Bytes: 1 << 20}, Start: 1})
			var described uint32
			handler := pipeline.New(config, catalog).NewHandler(pipeline.Feed{
				Parent: func(uint32) (uint32, dbstate.Name, error) { return 0, dbstate.Name{}, context.DeadlineExceeded },
				Wait: func(<-chan struct{}, replication.Handler) error {
					catalog.Update([]start.Table{sampled}, time.Now())
					return nil
				},
				Describe: func(rel *schema.Relation) error {
					described = rel.OID
					return nil
				},
			}, writer)
			table := *newFixture(t, pipeline.Origin{}, pipeline.Options{}).table
			table.OID, table.Name = newOID, name
			if wanted, err := handler.Relation(&table); err != nil || !wanted || described != sampled.OID {
				t.Errorf("got %t and %v, and table %d was described", wanted, err, described)
			}
		})
	}
}
