package prune

import (
	"context"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/pruner/catalog"
)

// listEntry finds the entries of a list, in which a backslash escapes a comma.
var listEntry = regexp.MustCompile(`(?:\\.|[^,])+`)

// SplitList returns the entries of one of the relay's lists of tables or schemas.
func SplitList(list string) (entries []string) {
	for _, entry := range listEntry.FindAllString(list, -1) {
		if entry = strings.TrimSpace(entry); entry != "" {
			entries = append(entries, strings.ReplaceAll(entry, `\,`, ","))
		}
	}
	return entries
}

// Pattern is an entry of table.include.list that is a regular expression.
type Pattern struct{ dbstate.List }

// matches also accepts the pattern's own text, because a table's name may contain any character.
func (p Pattern) matches(name dbstate.Name) bool {
	return p.String() == name.String() || p.Match(name.String())
}

// Matching selects outbox tables as the relay does. It is applied again in every round.
type Matching struct {
	Patterns []Pattern
	// Limits holds the relay's other lists. They also apply to Config.Tables.
	Limits dbstate.Filter
	// Payload is a column that a matching table must have. A wide pattern must not expose other tables to deletion.
	Payload string
	// RelaysList reports that Config.Tables was written for the relay, so those tables need the column too.
	RelaysList bool
}

// HasOutbox reports whether the configuration selects outbox tables, and not only inbox tables.
func (c *Config) HasOutbox() bool { return len(c.Tables)+len(c.Matching.Patterns) > 0 }

// target is a table with its retention policy.
type target struct {
	name      dbstate.Name
	table     *catalog.Table // nil if it does not exist
	ageBy     AgeSource
	column    string
	retention time.Duration
	inbox     bool
	matched   bool // a pattern selected it, so it may come and go
}

func (c *Config) outboxTarget(name dbstate.Name) target {
	return target{name: name, ageBy: c.AgeBy, column: c.TimeColumn, retention: c.Retention}
}

// namedTargets returns the tables that the configuration names.
func (c *Config) namedTargets() (all []target) {
	for _, name := range c.Tables {
		if c.Matching.Limits.Match(name.Schema, name.Table) {
			all = append(all, c.outboxTarget(name))
		}
	}
	for _, name := range c.Inbox.Tables {
		all = append(all, target{name: name, ageBy: ByColumn, column: c.Inbox.Column, retention: c.Inbox.Retention, inbox: true})
	}
	return all
}

// findTargets returns the tables that a configuration selects, and calls notOutbox for each selected relation that cannot be an outbox.
func (c *Config) findTargets(ctx context.Context, conn *pgx.Conn, relations []catalog.Relation, notOutbox func(dbstate.Name)) ([]target, error) {
	targets, oids := c.resolve(relations)
	tables, err := catalog.ReadTables(ctx, conn, oids, catalog.Columns{Position: c.Progress.Column, Payload: c.Matching.Payload})
	if err != nil {
		return nil, err
	}
	for i := range targets {
		targets[i].table = tables[oids[i]]
	}
	targets = slices.DeleteFunc(targets, func(t target) bool {
		switch {
		case t.table == nil:
			return t.matched
		case t.inbox, !t.matched && !c.Matching.RelaysList, t.table.IsTable && t.table.HasPayload:
			return false
		}
		notOutbox(t.name)
		return true
	})
	return withoutMembers(ctx, conn, targets)
}

func (p *Pruner) warnNotOutbox(name dbstate.Name) {
	if p.once("no outbox " + name.String()) {
		p.log.Warn().Stringer("table", name).Str("column", p.cfg.Matching.Payload).
			Msg("not pruning a relation in table.include.list: it is not a table with the column in table.field.event.payload")
	}
}

// withoutMembers removes the partitions and children of other outbox tables, through which their rows are pruned.
func withoutMembers(ctx context.Context, conn *pgx.Conn, targets []target) ([]target, error) {
	var oids []uint32
	for _, t := range targets {
		if t.table != nil && !t.inbox {
			oids = append(oids, t.table.OID)
		}
	}
	outboxes, err := dbstate.Resolve(ctx, conn, oids)
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(targets, func(t target) bool {
		if t.table == nil || t.inbox {
			return false
		}
		_, isOutbox := outboxes[t.table.OID]
		return !isOutbox
	}), nil
}

// resolve returns the selected tables and the OID of each, which is 0 for a named table that does not exist.
func (c *Config) resolve(relations []catalog.Relation) (targets []target, oids []uint32) {
	exact := make(map[dbstate.Name]catalog.Relation, len(relations))
	folded := make(map[string]catalog.Relation, len(relations))
	for _, r := range relations {
		exact[r.Name], folded[strings.ToLower(r.String())] = r, r
	}
	taken := map[dbstate.Name]bool{}
	add := func(t target, oid uint32) {
		if !taken[t.name] {
			taken[t.name] = true
			targets, oids = append(targets, t), append(oids, oid)
		}
	}
	for _, t := range c.namedTargets() {
		r, found := exact[t.name]
		if !found && !t.inbox { // the relay ignores case
			r, found = folded[strings.ToLower(t.name.String())]
		}
		if found {
			t.name = r.Name
		}
		add(t, r.OID)
	}
	taken[c.State], taken[c.Progress.Table] = true, true
	for _, r := range relations {
		matches := slices.ContainsFunc(c.Matching.Patterns, func(p Pattern) bool { return p.matches(r.Name) })
		if matches && c.Matching.Limits.Match(r.Schema, r.Table) {
			t := c.outboxTarget(r.Name)
			t.matched = true
			add(t, r.OID)
		}
	}
	return targets, oids
}
