package pipeline_test

import (
	"errors"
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

// The slot is confirmed past an ignored row. The catalog learns about the table only after the row has arrived.
func TestUnlistedRowIsIgnoredOnlyIfANewerCatalogRulesOutAnEvent(t *testing.T) {
	t.Parallel()
	const oid, otherOID = 5, 4
	for name, test := range map[string]struct {
		sampled start.Table
		mode    pipeline.UnlistedMode
		want    error
	}{
		"unrelated table":          {start.Table{OID: otherOID, Chosen: true}, pipeline.UnlistedPause, nil},
		"published table":          {start.Table{OID: oid}, pipeline.UnlistedPause, pipeline.ErrStoppedWhilePaused},
		"published table, ignored": {start.Table{OID: oid}, pipeline.UnlistedWarn, nil},
		"renamed outbox":           {start.Table{OID: oid, Chosen: true}, pipeline.UnlistedWarn, pipeline.ErrStoppedWhilePaused},
		"partition of an outbox": {
			start.Table{OID: otherOID, Kind: "p", Chosen: true, Parts: []uint32{oid}}, pipeline.UnlistedWarn, pipeline.ErrStoppedWhilePaused,
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			options, err := pipeline.Options{Errors: pipeline.Errors{Unlisted: test.mode}}.WithRouting(router.DefaultOptions())
			must(t, err)
			config := pipeline.Config{Options: options, Tables: dbstate.Filter{IncludeTables: list(t, "public.outbox")}}
			_, writer := queue.New(queue.Config{Limits: queue.Limits{Records: 16, Bytes: 1 << 20}, Start: 1})
			catalog, stopping, waits := pipeline.NewCatalog(), make(chan struct{}), 0
			sampleAndThenStop := func(<-chan struct{}, replication.Handler) error {
				switch waits++; waits {
				case 1:
					catalog.Update([]start.Table{test.sampled}, time.Now().Add(time.Second))
				case 2:
					close(stopping)
				default:
					return errors.New("the reader still waits after the shutdown has begun")
				}
				return nil
			}
			handler := pipeline.New(config, catalog).NewHandler(pipeline.Feed{Wait: sampleAndThenStop, Stopping: stopping}, writer)
			table := *newFixture(t, pipeline.Origin{}, pipeline.Options{}).table
			table.OID, table.Name = oid, "unlisted"
			if wanted, err := handler.Relation(&table); err != nil || !wanted {
				t.Fatalf("the rows of the table are not examined; error: %v", err)
			}
			if err := handler.Insert(&table, row("1", "order", "k", "T", "{}")); !errors.Is(err, test.want) {
				t.Errorf("got %v, want %v", err, test.want)
			}
		})
	}
}

func TestStreamOmitsThePrunersTableButNoOutboxOfItsName(t *testing.T) {
	t.Parallel()
	options, err := pipeline.Options{}.WithRouting(router.DefaultOptions())
	must(t, err)
	config := pipeline.Config{Options: options, Tables: dbstate.Filter{IncludeTables: list(t, ".*")}}
	outbox := newFixture(t, pipeline.Origin{}, pipeline.Options{}).table
	config.Tables.Own.PrunerState = dbstate.Name{Schema: outbox.Namespace, Table: outbox.Name}
	state := *outbox
	state.Columns = []schema.Column{{Name: "name"}, {Name: "state"}, {Name: "updated_at"}}
	for table, want := range map[*schema.Relation]bool{outbox: true, &state: false} {
		described := false
		feed := pipeline.Feed{Describe: func(*schema.Relation) error { described = true; return nil }}
		_, writer := queue.New(queue.Config{Limits: queue.Limits{Records: 16, Bytes: 1 << 20}, Start: 1})
		wanted, err := pipeline.New(config, pipeline.NewCatalog()).NewHandler(feed, writer).Relation(table)
		if err != nil || wanted != want || described != want {
			t.Errorf("table with %d columns: wanted %t and described %t, want %t; error: %v", len(table.Columns), wanted, described, want, err)
		}
	}
}
