package prunerconfig

import (
	"slices"

	"github.com/outbox-relay/outbox-relay/internal/config/options"
	"github.com/outbox-relay/outbox-relay/internal/config/sharedfile"
	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/pruner/prune"
)

// relaySelection returns the tables that a shared file selects for its relay. It is nil
// without such a file, or if that relay is not one whose progress the pruner follows.
func (s *Settings) relaySelection() *prune.RelaySelection {
	var relay prune.RelaySelection
	lists := &relay.Filter
	err := s.set.ParseShared(func(g *options.Group) {
		g.String(&relay.Slot, "slot.name", sharedfile.DefaultSlot, "the relay's `slot`")
		for name, list := range map[string]*dbstate.List{
			"table.include.list": &lists.IncludeTables, "table.exclude.list": &lists.ExcludeTables,
			"schema.include.list": &lists.IncludeSchemas, "schema.exclude.list": &lists.ExcludeSchemas,
		} {
			options.Parsed(g, list, name, "", "the relay's `list`", dbstate.ParseList)
		}
	})
	relay.IsDefault = lists.IncludeTables.Empty() && lists.ExcludeTables.Empty() && lists.IncludeSchemas.Empty() && lists.ExcludeSchemas.Empty()
	if relay.IsDefault && err == nil {
		lists.IncludeTables, err = dbstate.ParseList(sharedfile.DefaultTable)
	}
	_, hasBrokers := s.set.PeerValue("bootstrap.servers")
	isShared := !relay.IsDefault || hasBrokers || s.set.FromSharedFile("database.url")
	if err != nil || !isShared || !slices.Contains(s.slots, relay.Slot) { // the relay reports its own mistakes
		return nil
	}
	return &relay
}
