package main

import (
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/cmd/internal/options"
	"github.com/outbox-relay/outbox-relay/cmd/internal/postgres"
	"github.com/outbox-relay/outbox-relay/replication"
	"github.com/outbox-relay/outbox-relay/replication/polling"
	"github.com/outbox-relay/outbox-relay/replication/start"
	"github.com/outbox-relay/outbox-relay/schema/outbox"
)

// word reads an enumeration that OneOf has checked.
func word[T ~string](text string) (T, error) { return T(text), nil }

func (s *settings) declarePolling(g *options.Group) {
	p := &s.polling
	options.Parsed(g, &s.relay.Mode, "mode", string(polling.Streams), "read events from the WAL, or poll the table", word[polling.Mode], options.OneOf(string(polling.Streams), string(polling.Polls)))
	g.String(&p.Position, "table.field.position", polling.DefaultPosition, "`column` that orders polling: a number that the INSERT draws from a sequence")
	options.Parsed(g, &p.Progress, "progress.table", polling.DefaultProgress.String(), "`table` that keeps how far polling is, in a row named by slot.name", replication.ParseName)
	g.Duration(&p.Lease, "lease.duration", 10*time.Second, "time after which another polling relay takes over", options.AtLeast(time.Second))
	g.Duration(&p.Pause, "poll.interval.ms", 50*time.Millisecond, "longest pause between two looks at an idle table", options.AtLeast(time.Millisecond))
}

func (s *settings) declareSlot(g *options.Group) {
	r := &s.relay.Replication
	g.String(&r.Slot, "slot.name", "outbox_relay", "replication `slot`")
	g.Bool(&r.CreateSlot, "slot.create", false, "create a missing slot; for the first start only, because events from before it are not relayed")
	g.String(&r.Publication, "publication.name", "outbox_relay", "`publication` with the inserts of the outbox table")
	options.Parsed(g, &r.Autocreate, "publication.autocreate.mode", string(start.Filtered),
		"filtered makes a missing publication for the outbox tables, all_tables for all, no_tables for none; disabled makes none",
		word[start.Autocreate], options.OneOf("filtered", "all_tables", "no_tables", "disabled"))
	g.Bool(&r.PublishUpdates, "publication.publish.updates", false, "make the publication with updates, too: Debezium treats an UPDATE of the primary key as an event")
	g.Bool(&r.Failover, "slot.failover", false, "let standbys keep a copy of the slot (PostgreSQL 17)")
	g.Duration(&r.StatusInterval, "status.update.interval.ms", 10*time.Second, "longest pause between reports to the server", options.AtLeast(100*time.Millisecond), options.AtMost(30*time.Second))
}

func (s *settings) declareSnapshot(g *options.Group) {
	r := &s.relay.Replication
	options.Parsed(g, &r.Snapshot, "snapshot.mode", string(start.NoData),
		"no_data relays new rows only; initial first those that are there when the slot is made; initial_only exits after them; always relays them at each start; "+
			"when_needed is initial, and also replaces a missing or lost slot. A snapshot needs SELECT on the tables, and a free slot",
		word[start.SnapshotMode], options.OneOf("no_data", "initial", "initial_only", "always", "when_needed"))
	g.String(&r.Selection.Where, "snapshot.where", "", "SQL `condition` for the rows of a snapshot, such as published_at IS NULL")
	g.String(&r.Selection.OrderBy, "snapshot.order.by", "", "`columns` that order a snapshot; without them rows come as they are stored")
}

// declareTables adds the lists that choose tables, messages and columns.
func (s *settings) declareTables(g *options.Group) {
	t, m := &s.relay.Replication.Tables, &s.relay.Replication.Messages
	list := func(dst *replication.List, name, def, help string) {
		options.Parsed(g, dst, name, def, help, replication.ParseList)
	}
	list(&t.IncludeTables, "table.include.list", "public.outbox", "outbox `tables`: regular expressions for a whole schema.table, separated by commas")
	list(&t.ExcludeTables, "table.exclude.list", "", "all `tables` but these are an outbox, instead of table.include.list")
	list(&t.IncludeSchemas, "schema.include.list", "", "`schemas` whose tables may be an outbox")
	list(&t.ExcludeSchemas, "schema.exclude.list", "", "all `schemas` but these, instead of schema.include.list")
	list(&m.Include, "message.prefix.include.list", "", "outbox without a table: `prefixes` of messages of pg_logical_emit_message that are events, as regular expressions")
	list(&m.Exclude, "message.prefix.exclude.list", "", "all `prefixes` but these, instead of message.prefix.include.list")
	list(&s.relay.ExcludeColumns, "column.exclude.list", "", "`columns` to leave out: regular expressions for a whole schema.table.column")
}

// chooseTables takes the default back if another list was given: what Debezium
// understands by a missing table.include.list is every table. Messages need none.
func (s *settings) chooseTables(set *options.Set) {
	t := &s.relay.Replication.Tables
	others := !t.ExcludeTables.Empty() || !t.IncludeSchemas.Empty() || !t.ExcludeSchemas.Empty()
	messages := s.relay.Replication.Messages.Enabled()
	if (others || messages) && set.Source("table.include.list").Kind == options.Default {
		t.IncludeTables = replication.List{}
	}
	t.None = messages && !others && t.IncludeTables.Empty()
}

// checkPolling refuses what a table cannot give.
func (s *settings) checkPolling() error {
	if s.relay.Mode != polling.Polls {
		return nil
	}
	if s.relay.Replication.Messages.Enabled() {
		return errors.New("mode: polling reads tables; messages of pg_logical_emit_message are only in the WAL")
	}
	if mode := s.relay.Replication.Snapshot; mode != start.NoData && mode != start.Initial {
		return fmt.Errorf("snapshot.mode: %s is not for polling, which knows %s and %s", mode, start.NoData, start.Initial)
	}
	return nil
}

// connection completes the slot's side with how to connect.
func (s *settings) connection() start.Config {
	config := s.relay.Replication
	config.Connect = func() (*pgx.ConnConfig, error) { return s.database.Connect() }
	config.ApplicationName = postgres.ApplicationName(program)
	return config
}

// polls is the configuration of polling. The other mode needs it too, to learn whether the
// table was polled before.
func (s *settings) polls() *polling.Config {
	database := s.connection()
	database.Pooled = true
	config := s.polling
	config.Dial, config.Name, config.Tables = database.Dial, database.Slot, &s.relay.Replication.Tables
	config.Before, config.Selection = database.Snapshot == start.Initial, database.Selection
	config.Owner = database.ApplicationName + " " + outbox.NewID()
	return &config
}
