package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/cmd/internal/buildinfo"
	"github.com/outbox-relay/outbox-relay/cmd/internal/logging"
	"github.com/outbox-relay/outbox-relay/cmd/internal/options"
	"github.com/outbox-relay/outbox-relay/cmd/internal/postgres"
	"github.com/outbox-relay/outbox-relay/cmd/internal/web"
	"github.com/outbox-relay/outbox-relay/cmd/outbox-pruner/internal/prune"
	"github.com/outbox-relay/outbox-relay/replication"
	"github.com/outbox-relay/outbox-relay/replication/polling"
)

// settings are the values of all options.
type settings struct {
	database     postgres.Database
	prune        prune.Config
	slots        []string
	publications []string

	web web.Config
	log logging.Config
}

// declare names every option once: its group, default and help.
func declare() (*options.Set, *settings) {
	s := &settings{}
	set := options.New(options.Program{
		Name:    program,
		Version: buildinfo.Version(version),
		Summary: "Deletes rows of outbox tables that are old and proven to be relayed, in small transactions that the application does not feel.",
		Examples: []string{
			"# The role and the table that it needs:\noutbox-pruner -print-sql -table.include.list public.outbox",
			"# What would go, and what is kept:\noutbox-pruner -database.url postgres://outbox_pruner@db:5432/shop \\\n  -slot.name outbox_relay -retention 72h -dry-run",
			"# As a daemon, for two relays:\noutbox-pruner -config /etc/outbox-relay/outbox-pruner.conf \\\n  -slot.name outbox_relay,warehouse",
		},
		Footer: "Exit codes: 0 stopped in order or pass done, 1 starting again may help, 2 the configuration must change, 3 a person must decide.",
	})
	s.database.Declare(set.Group("PostgreSQL"), "the rights that -print-sql lists", "the outbox table")
	s.declareProof(set.Group("Proof"))
	s.declareDeletion(set.Group("Deletion"))
	s.declareOperation(set.Group("Operation"))
	set.Rule(s.database.Check)
	set.Rule(s.complete, "table.include.list", "slot.name", "publication.name", "assume.relayed.before", "once", "dry-run")
	return set, s
}

func (s *settings) declareProof(g *options.Group) {
	g.List(&s.slots, "slot.name", []string{"outbox_relay"}, "`slots` of the relays that must have confirmed a row before it goes, separated by commas")
	g.List(&s.publications, "publication.name", []string{"outbox_relay"}, "`publication` of the slots; one for all, or one for each")
	options.Parsed(g, &s.prune.Progress.Table, "progress.table", polling.DefaultProgress.String(), "`table` in which polling relays keep how far they are", replication.ParseName)
	g.String(&s.prune.Progress.Column, "table.field.position", polling.DefaultPosition, "`column` that orders polling", options.NotEmpty())
	options.Parsed(g, &s.prune.State, "state.table", "public.outbox_pruner", "`table` in which the pruner keeps what is proven", replication.ParseName)
	g.Duration(&s.prune.ConfirmTimeout, "confirm.timeout", 30*time.Second, "how long a pass waits for the slots to confirm", options.AtLeast(time.Duration(0)))
	options.Parsed(g, &s.prune.AssumeBefore, "assume.relayed.before", "", "with -once: take rows from before this `time` (2026-11-30T12:00:00Z) for relayed, without proof", parseTime)
}

func (s *settings) declareDeletion(g *options.Group) {
	options.Parsed(g, &s.prune.Tables, "table.include.list", "public.outbox", "outbox `tables`, as names schema.table, separated by commas", parseNames)
	g.Duration(&s.prune.Retention, "retention", 168*time.Hour, "age from which a relayed row is deleted", options.AtLeast(time.Duration(0)))
	g.Bool(&s.prune.DropPartitions, "partitions.drop", false, "drop old partitions whose rows are all relayed; needs the rights of their owner")
	g.Int(&s.prune.BatchPages, "batch.pages", 32, "`pages` (8 kB) for each transaction", options.AtLeast(1), options.AtMost(100_000))
	g.Duration(&s.prune.Pause, "pause", 100*time.Millisecond, "shortest pause after a transaction that has deleted rows", options.AtLeast(time.Duration(0)))
}

func (s *settings) declareOperation(g *options.Group) {
	g.Bool(&s.prune.Once, "once", false, "make one pass and exit, for cron")
	g.Bool(&s.prune.DryRun, "dry-run", false, "print how many rows would be deleted, and exit")
	g.Duration(&s.prune.Interval, "interval", time.Minute, "pause between two passes", options.AtLeast(time.Second))
	s.web.Declare(g, ":9291")
	s.log.Declare(g)
	g.Info("print-sql", "print the SQL for the pruner's role and its table, and exit", s.setupSQL)
}

// complete checks what belongs together, and pairs slots with their publications.
func (s *settings) complete() error {
	s.prune.Once = s.prune.Once || s.prune.DryRun
	if !s.prune.AssumeBefore.IsZero() && !s.prune.Once {
		return errors.New("assume.relayed.before: it is for the rows that are there now; give it with -once or -dry-run")
	}
	if len(s.slots) == 0 {
		return errors.New("slot.name: name the relay's slot; without one nothing proves that a row was relayed")
	}
	if n := len(s.publications); n != 1 && n != len(s.slots) {
		return fmt.Errorf("publication.name: %d names for %d slots; give one for all, or one for each", n, len(s.slots))
	}
	for i, name := range s.slots {
		s.prune.Slots = append(s.prune.Slots, prune.Slot{Name: name, Publication: s.publications[min(i, len(s.publications)-1)]})
	}
	return nil
}

func (s *settings) setupSQL(_ context.Context, asked *options.InfoError) (string, error) {
	if asked.Mistakes != nil {
		return "", asked.Mistakes
	}
	return prune.SetupSQL(s.role(), s.prune.Tables, s.prune.State), nil
}

// role is as whom the pruner connects, for the SQL that makes the role. The database need not be known for that.
func (s *settings) role() string {
	if s.database.User != "" {
		return s.database.User
	}
	if config, err := pgx.ParseConfig(s.database.URL); err == nil && s.database.URL != "" {
		return config.User
	}
	return "outbox_pruner"
}

// parseNames reads tables separated by commas.
func parseNames(text string) (names []replication.Name, err error) {
	for part := range strings.SplitSeq(text, ",") {
		name, err := replication.ParseName(part)
		if err != nil {
			return nil, err
		}
		names = append(names, name)
	}
	return names, nil
}

// parseTime reads a moment; an empty text is none.
func parseTime(text string) (time.Time, error) {
	if text == "" {
		return time.Time{}, nil
	}
	at, err := time.Parse(time.RFC3339, text)
	if err != nil {
		return at, errors.New("is not a time like 2026-11-30T12:00:00Z")
	}
	return at, nil
}
