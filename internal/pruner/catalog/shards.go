package catalog

import (
	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/postgres/shard"
	"github.com/outbox-relay/outbox-relay/replication"
)

// CheckShards rejects sharded publications that do not cover every row of the table between them.
// One shard's slot proves nothing about the other shards' rows.
func (t *Table) CheckShards(publications []Coverage) error {
	present := map[shard.Filter]bool{}
	for _, p := range publications {
		present[p.shard] = true
	}
	for _, p := range publications {
		for index := range p.shard.Count {
			sibling := p.shard
			sibling.Index = index
			if !present[sibling] {
				return replication.Configuration.Problem(repair.ReasonPublicationShape,
					"cannot prune %s: publication %q covers one of %d shards, and no configured publication covers shard %d; "+
						"use the relays' %s and %s with %s %d",
					t.Name, p.publication, sibling.Count, index, repair.Option("slot.name"), repair.Option("publication.name"), repair.Option("shard.count"), sibling.Count)
			}
		}
	}
	return nil
}
