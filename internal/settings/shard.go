package settings

import (
	"errors"
	"fmt"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/config/options"
	"github.com/outbox-relay/outbox-relay/replication/polling"
	"github.com/outbox-relay/outbox-relay/replication/start"
)

func (s *Settings) declareShard(g *options.Group) {
	shard := &s.Relay.Replication.Shard
	deprecated := options.Deprecated("migrate to one slot, see docs/sharding.md")
	g.Int(&shard.Count, "shard.count", 1, "`number` of relays that share the outbox by key hash, each with its own slot and publication",
		options.AtLeast(1), options.AtMost(100), deprecated)
	g.Int(&shard.Index, "shard.index", -1, "`number` of this relay's shard, from 0", options.AtLeast(-1), deprecated)
}

// applyShard gives the slot and the publication their shard suffix, so it must run before any rule that uses them.
func (s *Settings) applyShard(set *options.Set) error {
	config := &s.Relay.Replication
	config.Shard.Key = s.Router.EventKey
	config.Divide(config.Shard)
	if config.Shard.Count == 1 {
		return nil
	}
	if s.imported.supplied(set, "publication.publish.updates") {
		config.PublishUpdates = false // It is only Debezium's default.
	}
	switch {
	case s.Relay.Mode == polling.Polls || s.Relay.Recover:
		return errors.New("shard.count: " + repair.Setting("mode", "polling") + " and " + repair.Option("slot.recover") +
			" do not support shards; migrate to one slot first (docs/sharding.md)")
	case s.Relay.DropSlotOnStop:
		return errors.New("slot.drop.on.stop: it is not supported with shard.count, because all shards need their slots; remove it")
	case config.PublishUpdates:
		return errors.New("publication.publish.updates: it is not supported with shard.count, because an update could move a row to another shard; remove it")
	case config.Autocreate == start.AllTables || config.Autocreate == start.NoTables:
		return fmt.Errorf("publication.autocreate.mode: %s creates no row filters, which shard.count requires; use filtered or disabled", config.Autocreate)
	}
	return nil
}

// supplied reports whether the option's effective value was derived from a Debezium configuration.
func (i *imported) supplied(set *options.Set, name string) bool {
	for _, flag := range i.result.Flags {
		if flag.Name == name && flag.Source == set.Source(name) {
			return true
		}
	}
	return false
}
