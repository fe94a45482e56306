package replication

import (
	"errors"
	"fmt"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/postgres/shard"
)

// Shard selects one relay's part of a sharded outbox: the rows whose key hashes to Index modulo Count. The zero value
// selects the whole outbox. Sharding remains for existing deployments; new ones should use a single slot.
type Shard struct {
	Index int    // shard.index, from 0
	Count int    // shard.count; 0 and 1 mean unsharded
	Key   string // table.field.event.key
}

// Divide configures one shard and appends its suffix to Slot and Publication. Call it once, before Validate.
func (c *Config) Divide(s Shard) {
	c.Shard = s
	if s.Count > 1 && s.Index >= 0 {
		c.Slot = shard.Name(c.Slot, s.Index, s.Count)
		c.Publication = shard.Name(c.Publication, s.Index, s.Count)
	}
}

func (c *Config) validateShard() error {
	s := c.Shard
	switch {
	case s.Count <= 1 && s.Index > 0:
		return errors.New("shard.index: it requires " + repair.Option("shard.count"))
	case s.Count <= 1:
		return nil
	case s.Index < 0 || s.Index >= s.Count:
		return fmt.Errorf("shard.index: with shard.count %d, give each relay its own index from 0 to %d", s.Count, s.Count-1)
	case c.Messages.Enabled():
		return errors.New("shard.count: row filters do not apply to logical messages, so every shard would send them; " +
			"relay them with an unsharded relay under another slot.name")
	}
	const maxIdentifierBytes = 63
	for _, name := range []string{c.Slot, c.Publication} {
		if longest := shard.Name(shard.Base(name), s.Count-1, s.Count); len(longest) > maxIdentifierBytes {
			return fmt.Errorf("shard.count: the name %q exceeds %d bytes; shorten slot.name or publication.name", longest, maxIdentifierBytes)
		}
	}
	return nil
}
