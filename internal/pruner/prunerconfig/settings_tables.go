package prunerconfig

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/config/options"
	"github.com/outbox-relay/outbox-relay/internal/config/sharedfile"
	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/pruner/prune"
)

// ageAuto selects the timestamp column if one is configured.
const ageAuto prune.AgeSource = "auto"

func (s *Settings) declareOutbox(g *options.Group) {
	p := &s.Prune
	options.Parsed(g, &s.outboxes, "table.include.list", sharedfile.DefaultTable,
		"comma-separated outbox `tables`, as schema.table or as the relay's regular expressions; the default applies only without inbox.table",
		parseTableList, options.IdentifierUnlessShared())
	limits := &p.Matching.Limits
	options.Parsed(g, &limits.ExcludeTables, "table.exclude.list", "", "`tables` in table.include.list that are not pruned", dbstate.ParseList)
	options.Parsed(g, &limits.IncludeSchemas, "schema.include.list", "", "`schemas` to search for outbox tables", dbstate.ParseList)
	options.Parsed(g, &limits.ExcludeSchemas, "schema.exclude.list", "", "`schemas` to exclude; alternative to schema.include.list", dbstate.ParseList)
	g.String(&p.Matching.Payload, "table.field.event.payload", "payload", "`column` that a table must have to be selected by a regular expression or a shared file", options.NotEmpty())
	g.Duration(&p.Retention, "retention", 168*time.Hour, "age at which a delivered row is deleted", options.AtLeast(time.Duration(0)))
	g.String(&p.TimeColumn, "table.field.event.timestamp", "", "`column` with a row's creation time: timestamptz, timestamp or date")
	g.String((*string)(&p.AgeBy), "retention.by", string(ageAuto),
		"source of a row's age: column is table.field.event.timestamp, id a UUIDv7 key, observed the first pass that saw the row; "+
			"auto is column if one is set for the pruner, otherwise observed",
		options.OneOf(string(ageAuto), string(prune.ByColumn), string(prune.ByID), string(prune.ByObserved)))
	options.Parsed(g, &p.Zone, "time.zone", "UTC", "time `zone` of timestamp and date columns and of partition boundaries, such as Europe/Berlin", parseZone)
}

func (s *Settings) declareInbox(g *options.Group) {
	inbox := &s.Prune.Inbox
	options.Parsed(g, &inbox.Tables, "inbox.table", "", "comma-separated inbox `tables`, whose rows are deleted by age alone", parseNames, options.Identifier())
	g.String(&inbox.Column, "inbox.column", "processed_at", "timestamp `column` of the inbox tables", options.NotEmpty())
	g.Duration(&inbox.Retention, "inbox.retention", 30*24*time.Hour,
		"age at which an inbox row is deleted; keep it above the outbox's and the topic's retention together, plus the age of any open dead letter", options.AtLeast(time.Duration(0)))
}

func (s *Settings) declarePartitions(g *options.Group) {
	g.String((*string)(&s.Prune.Partitions), "partitions", string(prune.Keep),
		"what to do with an expired partition: keep it and delete its rows, or drop or detach it, which requires the owner's privileges",
		options.OneOf(string(prune.Keep), string(prune.Drop), string(prune.Detach)))
	g.Bool(&s.dropPartitions, "partitions.drop", false, "like -partitions drop, but rows stay until their whole partition expires, which avoids deleting them one by one")
	g.Int(&s.Prune.Ahead, "partitions.ahead", 0, "`number` of future partitions to maintain, sized and named like the newest one",
		options.AtLeast(0), options.AtMost(366))
}

// tableList is the value of table.include.list.
type tableList struct {
	names    []dbstate.Name
	patterns []prune.Pattern
}

// parseTableList reads names, and regular expressions as the relay accepts them.
func parseTableList(text string) (list tableList, err error) {
	for _, entry := range prune.SplitList(text) {
		name, nameErr := dbstate.ParseName(entry)
		pattern, patternErr := dbstate.ParseList(strings.ReplaceAll(entry, ",", `\,`))
		plain := strings.Contains(entry, `"`) || !strings.ContainsAny(entry, `\^$*+?()[]{}|`)
		switch {
		case nameErr == nil && (plain || patternErr != nil || !strings.Contains(entry, ".") && !strings.Contains(entry, `\`)):
			list.names = append(list.names, name)
		case plain:
			return list, nameErr
		case patternErr != nil:
			return list, patternErr
		default:
			list.patterns = append(list.patterns, prune.Pattern{List: pattern})
		}
	}
	return list, nil
}

// completeTables drops the default outbox if an inbox is named: a consumer's database may have no outbox.
// In a file that also configures a relay, there is one.
func (s *Settings) completeTables(set *options.Set) error {
	p := &s.Prune
	p.Tables, p.Matching.Patterns = s.outboxes.names, s.outboxes.patterns
	p.Matching.RelaysList = set.FromSharedFile("table.include.list")
	p.Fallback = fallbackTables(set)
	if set.Source("table.include.list").Kind == options.Default {
		if other := otherSelection(set); other != "" {
			return fmt.Errorf("%s: the relay then does not default to public.outbox, and the pruner does not guess; "+
				"name the outbox tables in table.include.list, or in %stable.include.list for the pruner only", other, sharedfile.Prefix)
		}
		if len(p.Inbox.Tables) > 0 && !set.FromSharedFile("inbox.table") {
			p.Tables = nil
		}
	}
	if !p.HasOutbox() && len(p.Inbox.Tables) == 0 {
		return errors.New("table.include.list: is empty; name a table here or in inbox.table")
	}
	for _, table := range p.Inbox.Tables {
		if slices.Contains(p.Tables, table) {
			return fmt.Errorf("inbox.table: %s is also in table.include.list, and would be pruned without proof of delivery; list it only once", table)
		}
	}
	return nil
}

// assumedOutbox is the value that the Helm chart gives pruner.table.include.list if its user has listed no tables. The trailing
// comma tells it from a list that the user wrote, which is never widened.
const assumedOutbox = "public.outbox,"

// fallbackTables returns the relay's tables if the pruner's own were only assumed, and otherwise nil.
func fallbackTables(set *options.Set) *prune.RelayedTables {
	text, shared := set.PeerValue("table.include.list")
	if !shared || set.Text("table.include.list") != assumedOutbox || set.Source("table.include.list").Key == "" {
		return nil
	}
	list, err := parseTableList(text)
	if err != nil { // the relay reports that, and the assumed table can still be pruned
		return nil
	}
	return &prune.RelayedTables{Names: list.names, Patterns: list.patterns}
}

// otherSelection returns an option that makes the relay ignore the default of table.include.list, or "".
func otherSelection(set *options.Set) string {
	for _, name := range []string{"table.exclude.list", "schema.include.list", "schema.exclude.list"} {
		if set.Source(name).Kind != options.Default {
			return name
		}
	}
	for _, name := range []string{"message.prefix.include.list", "message.prefix.exclude.list"} {
		if value, _ := set.PeerValue(name); value != "" {
			return name
		}
	}
	return ""
}

// completeRetention resolves auto. The relay's timestamp column may hold a number or a backdated
// business time, so in a shared file it counts only with an explicit retention.by.
func (s *Settings) completeRetention(set *options.Set) error {
	switch p := &s.Prune; {
	case p.AgeBy == ageAuto && (p.TimeColumn == "" || set.FromSharedFile("table.field.event.timestamp")):
		p.AgeBy = prune.ByObserved
	case p.AgeBy == ageAuto:
		p.AgeBy = prune.ByColumn
	case p.AgeBy == prune.ByColumn && p.TimeColumn == "" && p.HasOutbox():
		return errors.New("retention.by: column requires table.field.event.timestamp")
	}
	return nil
}

func (s *Settings) completePartitions(set *options.Set) error {
	if set.Source("time.zone").Kind == options.Default {
		s.Prune.Zone = nil
	}
	if !s.dropPartitions {
		s.Prune.TrimPartitions = s.Prune.Partitions == prune.Drop
		return nil
	}
	if set.Source("partitions").Kind != options.Default && s.Prune.Partitions != prune.Drop {
		return fmt.Errorf("partitions.drop: conflicts with %s %s; remove one of them",
			repair.Option("partitions"), s.Prune.Partitions)
	}
	s.Prune.Partitions = prune.Drop
	return nil
}

func parseZone(text string) (*time.Location, error) {
	zone, err := time.LoadLocation(text)
	if err != nil || text == "Local" {
		return nil, errors.New("is not a time zone name such as Europe/Berlin")
	}
	return zone, nil
}
